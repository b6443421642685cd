"""Simulated power cuts under real file systems: ``make test-power``, or ``python -m tests.power --help``.

A workload runs on loop devices whose backing files this process serves through FUSE. That gives one trace of every
block write, cache flush and acknowledgement. From a prefix of the trace we build what a power cut could have left on
the disks, mount it, and check that the database has all that it had acknowledged by then.

==============  =====================================================================================================
``scenarios``   what is tested: the databases, file systems and workloads, and the controls
``runner``      records a scenario, examines its cuts, and gives the verdict
``cuts``        where to cut a trace, and which writes survive
``trace``       the events of a trace, and the disks that record them
``image``       the contents of a disk
``fuse``        serves the disks as files
``machine``     boots a set of namespaces on some disks, and waits until the kernel has removed it
``task``        what a boot is to do, and how it reports back
``init``        the first process of a boot: mounts the disks and starts ``workload``
``workload``    works on the database, or checks it
``databases``   opens SQLite, an embedded cluster or a server
``ledger``      the writers' transactions, and their check
``operations``  loads, snapshots, backups and the like, and their checks
==============  =====================================================================================================
"""
