/* Preloaded into a test process: adds `clock_shift_s` to the wall clock. */
#define _GNU_SOURCE
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

volatile long clock_shift_s;

int clock_gettime(clockid_t clock, struct timespec *now) {
    int failed = syscall(SYS_clock_gettime, clock, now);
    if (!failed && clock == CLOCK_REALTIME) {
        now->tv_sec += clock_shift_s;
    }
    return failed;
}
