# `promtool test rules`: each alert for what it is about, and none for a healthy cluster.
rule_files: [trireme.rules.yml]
evaluation_interval: 15s
tests:
  - name: a healthy cluster
    interval: 15s
    input_series:
      - {series: 'up{job="trireme", instance="a"}', values: '1x40'}
      - {series: 'trireme_ready{job="trireme", instance="a"}', values: '1x40'}
      - {series: 'trireme_is_sequencer{job="trireme", instance="a"}', values: '1x40'}
      - {series: 'trireme_is_sequencer{job="trireme", instance="b"}', values: '0x40'}
      - {series: 'trireme_is_stopped_by_damage{job="trireme", instance="a"}', values: '0x40'}
    alert_rule_test:
      - {eval_time: 5m, alertname: TriremeReplicaDown, exp_alerts: []}
      - {eval_time: 5m, alertname: TriremeNotReady, exp_alerts: []}
      - {eval_time: 5m, alertname: TriremeNoSequencer, exp_alerts: []}
      - {eval_time: 5m, alertname: TriremeStoppedByDamage, exp_alerts: []}
  - name: a cluster without a quorum
    interval: 15s
    input_series:
      - {series: 'trireme_is_sequencer{job="trireme", instance="a"}', values: '1x4 0x40'}
    alert_rule_test:
      - eval_time: 3m
        alertname: TriremeNoSequencer
        exp_alerts:
          - exp_labels: {severity: critical, job: trireme}
            exp_annotations:
              summary: "No replica orders, so nothing is decided."
              description: "Too few replicas hear each other. Look at which ones are down, and at the network between the rest."
  - name: a slow disk
    interval: 15s
    input_series:
      - {series: 'trireme_disk_write_seconds_bucket{job="trireme", instance="a", le="0.1"}', values: '0+90x100'}
      - {series: 'trireme_disk_write_seconds_bucket{job="trireme", instance="a", le="0.25"}', values: '0+100x100'}
      - {series: 'trireme_disk_write_seconds_bucket{job="trireme", instance="a", le="+Inf"}', values: '0+100x100'}
    alert_rule_test:
      - eval_time: 20m
        alertname: TriremeDiskSlow
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations:
              summary: "One in a hundred writes of replica a takes longer than 100 ms."
              description: "Clients wait for a quorum of disks. trireme tune check names settings that slow a disk down."
  - name: a clock that is behind, and a state that differs
    interval: 15s
    input_series:
      - {series: 'trireme_member_clock_offset_seconds{job="trireme", instance="a", member="1"}', values: '0.002x20'}
      - {series: 'trireme_member_clock_offset_seconds{job="trireme", instance="a", member="2"}', values: '-28800x20'}
      - {series: 'trireme_member_first_unequal_slot{job="trireme", instance="a", member="1"}', values: '0x20'}
      - {series: 'trireme_member_first_unequal_slot{job="trireme", instance="a", member="2"}', values: '0x4 931x16'}
      - {series: 'trireme_resyncs_total{job="trireme", instance="a"}', values: '0x20'}
      - {series: 'trireme_resyncs_total{job="trireme", instance="b"}', values: '0x4 1x16'}
    alert_rule_test:
      - eval_time: 3m
        alertname: TriremeStateReplaced
        exp_alerts:
          - exp_labels: {severity: warning, job: trireme, instance: b}
            exp_annotations:
              summary: "Replica b had another state than the others, and has replaced it."
              description: "Its log names the slots. Check what its clients got meanwhile, compare its program with the others', and test its memory."
      - eval_time: 3m
        alertname: TriremeClockWrong
        exp_alerts:
          - exp_labels: {severity: warning, job: trireme, member: "2"}
            exp_annotations:
              summary: "The clock of member 2 is more than a second off the members' median."
              description: "Correct it before a second clock goes wrong: a majority moves the agreed time."
      - eval_time: 3m
        alertname: TriremeStatesDiffer
        exp_alerts:
          - exp_labels: {severity: critical, job: trireme, instance: a, member: "2"}
            exp_annotations:
              summary: "Replica a finds another state at member 2."
              description: "trireme_has_diverged is 1 where a majority has outvoted a replica. Compare its program with the others' first. Then run trireme member resync there."
  - name: a certificate that expires, and a refused key file
    interval: 15s
    input_series:
      - {series: 'trireme_certificate_remaining_seconds{job="trireme", instance="a"}', values: '86400x20'}
      - {series: 'trireme_certificate_remaining_seconds{job="trireme", instance="b"}', values: '5000000x20'}
      - {series: 'trireme_member_key_trouble{job="trireme", instance="a", member="0"}', values: '4x20'}
      - {series: 'trireme_member_key_trouble{job="trireme", instance="a", member="1"}', values: '0x20'}
      - {series: 'trireme_access_files_refused{job="trireme", instance="b"}', values: '1x20'}
      - {series: 'trireme_certificate_problems{job="trireme", instance="b"}', values: '0x20'}
    alert_rule_test:
      - eval_time: 3m
        alertname: TriremeAccessTrouble
        exp_alerts:
          - exp_labels: {severity: warning, job: trireme, instance: b}
            exp_annotations:
              summary: "Replica b has refused a reload, or has a certificate that clients refuse."
              description: "trireme status there says what to do."
      - eval_time: 3m
        alertname: TriremeCertificateExpires
        exp_alerts:
          - exp_labels: {severity: warning, job: trireme, instance: a}
            exp_annotations:
              summary: "The certificate of replica a expires within 14 days."
              description: "Renew it. The replica reads the new files by itself."
      - eval_time: 3m
        alertname: TriremeKeyTrouble
        exp_alerts:
          - exp_labels: {severity: warning, job: trireme, instance: a, member: "0"}
            exp_annotations:
              summary: "Replica a finds a wrong, missing or refused key at member 0."
              description: "trireme status there says what to do."
  - name: a store and a port that fill up
    interval: 15s
    input_series:
      - {series: 'trireme_store_full_percent{job="trireme", instance="a"}', values: '95x20'}
      - {series: 'trireme_store_full_percent{job="trireme", instance="b"}', values: '0x20'}
      - {series: 'trireme_resp_connections{job="trireme", instance="a"}', values: '0x20'}
      - {series: 'trireme_resp_connections_limit{job="trireme", instance="a"}', values: '0x20'}
      - {series: 'trireme_resp_connections{job="trireme", instance="b"}', values: '9500x20'}
      - {series: 'trireme_resp_connections_limit{job="trireme", instance="b"}', values: '10000x20'}
      - {series: 'trireme_sessions{job="trireme", instance="a"}', values: '0x20'}
      - {series: 'trireme_sessions_maximum{job="trireme", instance="a"}', values: '0x20'}
      - {series: 'trireme_sessions{job="trireme", instance="b"}', values: '95x20'}
      - {series: 'trireme_sessions_maximum{job="trireme", instance="b"}', values: '100x20'}
    alert_rule_test:
      - eval_time: 3m
        alertname: TriremeSessionsAlmostFull
        exp_alerts:
          - exp_labels: {severity: warning, job: trireme, instance: b}
            exp_annotations:
              summary: "The cluster of replica b has 95 sessions, and soon opens no more."
              description: "Look for a client that leaves sessions open, or raise sessions.maximum at every member."
      - eval_time: 3m
        alertname: TriremeStoreAlmostFull
        exp_alerts:
          - exp_labels: {severity: warning, job: trireme, instance: a}
            exp_annotations:
              summary: "The key-value store at replica a is 95 % full."
              description: "A write beyond the limit gets OOM. Delete keys, or raise storeMebibytes at every member."
      - eval_time: 3m
        alertname: TriremeConnectionsAlmostFull
        exp_alerts:
          - exp_labels: {severity: warning, job: trireme, instance: b}
            exp_annotations:
              summary: "Replica b has 9500 RESP connections, and soon takes no more."
              description: "Look for a client that leaks connections, or spread the clients over the members."
