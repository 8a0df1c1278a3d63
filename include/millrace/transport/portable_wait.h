// include/millrace/transport/portable_wait.h: for every source that calls condition_variable::wait.
#pragma once

#include <condition_variable>

// GCC 12 binds condition_variable::wait to a symbol version that RHEL 9's libstdc++ lacks. The
// older version differs only for a thread that is cancelled, and no thread here is.
#if defined(__GLIBCXX__) && (defined(__x86_64__) || defined(__aarch64__))
__asm__(
    ".symver _ZNSt18condition_variable4waitERSt11unique_lockISt5mutexE,"
    "_ZNSt18condition_variable4waitERSt11unique_lockISt5mutexE@GLIBCXX_3.4.11");
#endif
