"""The tool that divides the CPU time of a transaction among its parts."""

from benches import budget, cpu_profile

SCRIPT = """\
aurora-client
\tffffffff81b2c3d4 tcp_sendmsg_locked ([kernel.kallsyms])
\tffffffff81b2c3d5 __x64_sys_sendto ([kernel.kallsyms])
\t         1b2c3d6 <aurora_wire::socket::Tcp as std::io::Write>::write (/lib/_engine.abi3.so)

aurora-client
\tffffffff81b2c3d4 __schedule ([kernel.kallsyms])
\tffffffff81b2c3d5 __x64_sys_epoll_pwait ([kernel.kallsyms])

aurora-client
\tffffffff81b2c3d5 __x64_sys_io_submit ([kernel.kallsyms])

aurora-client
\t         1b2c3d6 aurora_engine::locks::table::LockTable::request (/lib/_engine.abi3.so)
\t         1b2c3d7 aurora_wire::workers::Worker::run (/lib/_engine.abi3.so)

aurora-client
\t         1b2c3d6 mi_free (/lib/_engine.abi3.so)

aurora-maint
\t         1b2c3d6 aurora_page::sealed::seal_with (/lib/_engine.abi3.so)

"""


def test_each_sample_goes_to_its_part():
    parts = [budget.part_of(stack) for stack in cpu_profile.parse(SCRIPT)]
    assert parts == [budget.SOCKETS, budget.SCHEDULING, budget.DISK, "Locks", budget.LIBRARIES, budget.BACKGROUND]


def test_the_table_sums_the_parts():
    ours = budget.Cost(3000, {budget.CLIENT: 100, "Locks": 20})
    table = budget.table(ours, budget.Cost(9000, {budget.CLIENT: 90})).splitlines()
    assert "| Locks | 20 µs | 0 µs |" in table
    assert table[-2:] == ["| **Total** | **120 µs** | **90 µs** |", "| Transactions per second | 3,000 | 9,000 |"]
