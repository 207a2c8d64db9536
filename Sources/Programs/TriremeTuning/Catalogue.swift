// Every setting that Trireme has an opinion on. Tuning/README.md has the values and the reasons; a test compares it with this list.

package enum Catalogue {
    package static let settings: [Setting] = [
        Setting(
            "kernel.io_uring_disabled",
            why: "a replica's disk and network go through io_uring; without it, a little slower, through threads"),
        Setting(
            "net.core.rmem_max",
            why: "a socket that holds fewer batches of the others makes their windows smaller"),
        Setting(
            "net.core.wmem_max",
            why: "batches wait in the send buffer when a link is slower than the sender"),
        Setting(
            "net.ipv4.igmp_max_memberships",
            why: "a socket joins a group for each other lane, up to 14, and is refused beyond this"),
        Setting(
            "memlock", .limit(row: "Max locked memory", item: "memlock"),
            why: "registered buffers count as locked; without, each disk write maps its pages again"),
        Setting(
            "transparent_hugepage", .files("sys/kernel/mm/transparent_hugepage/enabled"),
            why: "buffers and tables ask for huge pages, and the value 'never' refuses them"),
        Setting(
            "transparent_hugepage.defrag", .files("sys/kernel/mm/transparent_hugepage/defrag"),
            why: "with defer or never a start on fragmented memory gets small pages, and keeps them"),
        Setting(
            "disk.scheduler", .files("sys/block/*/queue/scheduler", beside: "../device"),
            why: "a log is one sequential stream that needs no sorting"),
        Setting(
            "cpu.governor", .files("sys/devices/system/cpu/cpu*/cpufreq/scaling_governor"),
            why: "a reactor that sleeps between batches looks idle, and would be slowed down"),
        Setting(
            "kernel.numa_balancing",
            why: "threads and memory stay where they are put; sampling them costs page faults"),
        Setting(
            "vm.zone_reclaim_mode",
            why: "a full node must borrow from another and not throw out pages in the middle of a batch"),
        Setting(
            "net.core.busy_read",
            why: "a receive asks the network card at once and does not wait for its interrupt"),
        Setting(
            "net.core.busy_poll",
            why: "the sockets of RESP clients, which epoll watches, do the same"),
        Setting(
            "card.napi_defer_hard_irqs", .files("sys/class/net/*/napi_defer_hard_irqs", beside: "device"),
            why: "with 0 the card interrupts after each poll, and takes the datagrams away from the reactor"),
        Setting(
            "card.gro_flush_timeout", .files("sys/class/net/*/gro_flush_timeout", beside: "device"),
            why: "the card's interrupts stay off for so many ns after a poll"),
        Setting(
            "haltpoll", .files("sys/module/haltpoll/parameters/guest_halt_poll_ns"),
            why: "a guest's idle CPU polls so many ns before it halts, for an exit to the host is slow"),
        Setting(
            "rps", .files("sys/class/net/*/queues/rx-*/rps_cpus"),
            why: "a card with one queue gives all packets to one CPU; see \(TuningFiles.folder)/irq.md"),
    ]

    /// No profile has it, since its values come from the machine's plan.
    package static let interrupts: Setting = Setting(
        "interrupts", .files("proc/irq/*/smp_affinity_list"),
        why: "a reactor that takes the card's interrupts waits for them in the middle of a batch")

    package static func named(_ name: String) -> Setting? { settings.first { $0.name == name } }
    /// For messages.
    package static var names: String { settings.map(\.name).joined(separator: ", ") }
}
