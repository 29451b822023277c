/* Kills a process at a chosen step of its work on disk. A step is a call that flushes, renames or removes something.
 * FARAD_CRASH_STEP is the number of the step, from 1, before which the process gets SIGKILL.
 * FARAD_CRASH_TRACE names a file that receives a line for each step: its number, the call and its path, if any. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static atomic_long steps;

static void step(const char *call, const char *path)
{
    long number = ++steps;
    const char *fatal = getenv("FARAD_CRASH_STEP"), *trace = getenv("FARAD_CRASH_TRACE");
    if (fatal && number == atol(fatal))
        raise(SIGKILL);
    int file = trace ? open(trace, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600) : -1;
    if (file >= 0) {
        dprintf(file, "%ld %s %s\n", number, call, path);
        close(file);
    }
}

#define INTERCEPT(call, parameters, arguments, path)                   \
    int call parameters                                                \
    {                                                                  \
        step(#call, path);                                             \
        return ((int(*) parameters)dlsym(RTLD_NEXT, #call)) arguments; \
    }

INTERCEPT(fsync, (int file), (file), "")
INTERCEPT(fdatasync, (int file), (file), "")
INTERCEPT(rename, (const char *from, const char *to), (from, to), from)
INTERCEPT(unlink, (const char *path), (path), path)
INTERCEPT(unlinkat, (int directory, const char *path, int flags), (directory, path, flags), path)
