"""Records the profile that guides the optimisation of release builds: `make profile`.

The workload is an application of its own, a bicycle rental service. It shares no table or statement with a benchmark,
so the benchmarks show what the profile gains for applications that it has not seen.
"""
