# Alerts for a Trireme cluster, for rule_files in prometheus.yml. The job that scrapes the members' adminAddress is called trireme.
groups:
  - name: trireme
    rules:
      - alert: TriremeReplicaDown
        expr: up{job="trireme"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Replica {{ $labels.instance }} does not answer."
          description: "The others go on while a quorum of them runs. Its log, or journalctl -u 'trireme@*' on that host, says why it ended."
      - alert: TriremeNotReady
        expr: trireme_ready == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Replica {{ $labels.instance }} does not serve its clients."
          description: "/readyz there says why."
      - alert: TriremeNoSequencer
        expr: sum by (job, shard) (trireme_is_sequencer) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "No replica orders, so nothing is decided."
          description: "Too few replicas hear each other. Look at which ones are down, and at the network between the rest."
      - alert: TriremeVotesDoNotCount
        expr: trireme_is_forgetful == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Replica {{ $labels.instance }} may have lost a vote, and its votes do not count."
          description: "The cluster survives one failure fewer than it seems. Start every member that is down: the votes count again once all others are up."
      - alert: TriremeStoppedByDamage
        expr: trireme_is_stopped_by_damage == 1
        labels: {severity: critical}
        annotations:
          summary: "Replica {{ $labels.instance }} has lost commands that come next in the order."
          description: "Its log names them, and how to go on."
      - alert: TriremeStatesDiffer
        expr: trireme_member_first_unequal_slot > 0
        labels: {severity: critical}
        annotations:
          summary: "Replica {{ $labels.instance }} finds another state at member {{ $labels.member }}."
          description: "trireme_has_diverged is 1 where a majority has outvoted a replica. Compare its program with the others' first. Then run trireme member resync there."
      - alert: TriremeStateReplaced
        # A replica may repair itself between two scrapes, so that TriremeStatesDiffer never fires.
        expr: increase(trireme_resyncs_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "Replica {{ $labels.instance }} had another state than the others, and has replaced it."
          description: "Its log names the slots. Check what its clients got meanwhile, compare its program with the others', and test its memory."
      - alert: TriremeClockWrong
        expr: max by (job, shard, member) (abs(trireme_member_clock_offset_seconds)) > 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The clock of member {{ $labels.member }} is more than a second off the members' median."
          description: "Correct it before a second clock goes wrong: a majority moves the agreed time."
      - alert: TriremeTimeAhead
        expr: max by (job, shard) (trireme_time_lead_seconds) > 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The agreed time is ahead of the members' clocks."
          description: "Spans take a ninth longer, and absolute deadlines come early, until the clocks have caught up."
      - alert: TriremeDiskLosesData
        expr: increase(trireme_damaged_batches_total[1d]) + increase(trireme_damaged_segments_total[1d]) + increase(trireme_damaged_snapshots_total[1d]) > 0
        labels: {severity: warning}
        annotations:
          summary: "The disk of replica {{ $labels.instance }} has lost data."
          description: "What is lost is fetched from the other members. Replace the disk."
      - alert: TriremeDiskSlow
        expr: histogram_quantile(0.99, sum by (instance, shard, le) (rate(trireme_disk_write_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "One in a hundred writes of replica {{ $labels.instance }} takes longer than 100 ms."
          description: "Clients wait for a quorum of disks. trireme tune check names settings that slow a disk down."
      - alert: TriremeAnswersSlow
        expr: histogram_quantile(0.99, sum by (instance, shard, le) (rate(trireme_command_seconds_bucket[5m]))) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "One in a hundred commands at replica {{ $labels.instance }} takes longer than 250 ms."
          description: "The page of that replica names the bottleneck."
      - alert: TriremeMemberSilent
        expr: max by (job, shard, member) (trireme_member_silent_seconds) > 60
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Some replicas have not heard member {{ $labels.member }} for a minute."
          description: "If it runs, look at the network between them: multicast, firewalls, a wrong address in the cluster file."
      - alert: TriremeStrangers
        expr: rate(trireme_refused_datagrams_total{reason=~"address|sender|cluster"}[5m]) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Replica {{ $labels.instance }} refuses datagrams of unknown senders ({{ $labels.reason }})."
          description: "Another cluster has the same group and port, or somebody sends as a member. trireme status names the last address."
      - alert: TriremeKeyTrouble
        expr: trireme_member_key_trouble > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Replica {{ $labels.instance }} finds a wrong, missing or refused key at member {{ $labels.member }}."
          description: "trireme status there says what to do."
      - alert: TriremeAccessTrouble
        expr: trireme_access_files_refused + trireme_certificate_problems > 0
        labels: {severity: warning}
        annotations:
          summary: "Replica {{ $labels.instance }} has refused a reload, or has a certificate that clients refuse."
          description: "trireme status there says what to do."
      - alert: TriremeCertificateExpires
        expr: trireme_certificate_remaining_seconds < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The certificate of replica {{ $labels.instance }} expires within 14 days."
          description: "Renew it. The replica reads the new files by itself."
      - alert: TriremeStoreAlmostFull
        expr: trireme_store_full_percent >= 90
        labels: {severity: warning}
        annotations:
          summary: "The key-value store at replica {{ $labels.instance }} is {{ $value }} % full."
          description: "A write beyond the limit gets OOM. Delete keys, or raise storeMebibytes at every member."
      - alert: TriremeSessionsAlmostFull
        expr: trireme_sessions >= 0.9 * (trireme_sessions_maximum > 0)
        labels: {severity: warning}
        annotations:
          summary: "The cluster of replica {{ $labels.instance }} has {{ $value }} sessions, and soon opens no more."
          description: "Look for a client that leaves sessions open, or raise sessions.maximum at every member."
      - alert: TriremeConnectionsAlmostFull
        expr: trireme_resp_connections > 0.9 * trireme_resp_connections_limit
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Replica {{ $labels.instance }} has {{ $value }} RESP connections, and soon takes no more."
          description: "Look for a client that leaks connections, or spread the clients over the members."
