millrace_floor(balancer
    SOURCES averages.cc balancer.cc bytes.cc disk_faults.cc disks.cc evening.cc layout.cc leaders.cc levelling.cc
            planning.cc refill.cc repair.cc replicas.cc whole_sets.cc
    SELDOM memory.cc memory_text.cc names.cc setbacks.cc stability.cc throttle.cc waits.cc
    DEPS base placement plans)
