# tests/sim: nodes in a world of virtual time, simulated disks and client models (README.md).
if(MILLRACE_FUZZ)
    return()
endif()

# The simulation of tables needs no node, so millrace_table_test runs it too.
add_library(millrace_table_sim STATIC tables/model.cc tables/run.cc tables/stage.cc tables/witness.cc)
millrace_unity(millrace_table_sim)
target_compile_options(millrace_table_sim PRIVATE -Og)
target_link_libraries(millrace_table_sim PUBLIC millrace_table millrace_test_support)
target_link_libraries(millrace_table_test PRIVATE millrace_table_sim)

# The runs of --tiered. They use the world, the cluster and the clients of millrace_sim.
add_library(millrace_tiered_sim STATIC tiered/history.cc tiered/operator.cc tiered/reader.cc tiered/restore.cc
            tiered/run.cc tiered/store.cc tiered/watch.cc tiered/watch_store.cc tiered/writer.cc tiered/zoo.cc
            tiered/watch_losses.cc)
millrace_unity(millrace_tiered_sim)
target_compile_options(millrace_tiered_sim PRIVATE -Og)
target_link_libraries(millrace_tiered_sim PUBLIC millrace_api millrace_node millrace_tiering millrace_test_support)

# Likewise the runs of --share.
add_library(millrace_share_sim STATIC share/consumer.cc share/ledger.cc share/logs.cc share/operator.cc share/run.cc
            share/session.cc share/stage.cc share/streams_group.cc share/streams_member.cc share/writer.cc share/zoo.cc)
millrace_unity(millrace_share_sim)
target_compile_options(millrace_share_sim PRIVATE -Og)
target_link_libraries(millrace_share_sim PUBLIC millrace_api millrace_node millrace_test_support)

# And those of --damage.
add_library(millrace_damage_sim STATIC damage/faults.cc damage/file_faults.cc damage/ledger.cc damage/run.cc
            damage/recovery_run.cc damage/stream.cc)
# The names of the faults are those of the sweep on real nodes: the first word of each line that is no comment.
set(faults_file "${CMAKE_SOURCE_DIR}/tests/chaos/faults.txt")
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${faults_file}")
file(READ "${faults_file}" file_faults)
string(REGEX REPLACE "[ #][^\n]*" "" file_faults "${file_faults}")
string(REGEX REPLACE "\n+" " " file_faults "${file_faults}")
millrace_unity(millrace_damage_sim)
target_compile_options(millrace_damage_sim PRIVATE -Og)
target_link_libraries(millrace_damage_sim PUBLIC millrace_tiered_sim millrace_api millrace_node millrace_test_support)

# And those of --mirror.
find_package(nlohmann_json REQUIRED)
add_library(millrace_mirror_sim STATIC mirror/client_view.cc mirror/command_client.cc mirror/history.cc mirror/operator.cc
            mirror/run.cc mirror/side_admin.cc mirror/side_client.cc mirror/side_disks.cc mirror/side_faults.cc
            mirror/workload.cc mirror/zoo.cc "${CMAKE_SOURCE_DIR}/tools/cli/mirrors/promotion.cc")
millrace_unity(millrace_mirror_sim)
# The decisions of `mirror promote` run unchanged, on the client of mirror/stand_in/.
target_include_directories(millrace_mirror_sim PRIVATE mirror/stand_in "${CMAKE_SOURCE_DIR}/tools")
target_compile_options(millrace_mirror_sim PRIVATE -Og)
target_link_libraries(millrace_mirror_sim PUBLIC millrace_damage_sim nlohmann_json::nlohmann_json)

# And those of --balancer, --steady and --repair.
add_library(millrace_balancer_sim STATIC balancer_episodes.cc balancer_run.cc balancer_steady.cc balancer_watch.cc ballast.cc
            disk_faults.cc domains.cc progress_watch.cc repair_hindrances.cc repair_run.cc steady_load.cc step_watch.cc
            zoo_plans.cc)
millrace_unity(millrace_balancer_sim)
target_compile_options(millrace_balancer_sim PRIVATE -O1)
target_link_libraries(millrace_balancer_sim PUBLIC millrace_api millrace_node millrace_plans millrace_test_support
                      nlohmann_json::nlohmann_json)

add_executable(millrace_sim main.cc run.cc world.cc process.cc connection.cc connection_move.cc network.cc peer_links.cc client.cc model.cc
               producer.cc consumer.cc crowd.cc nemesis.cc rot.cc admin.cc verifier.cc txn_model.cc
               group_model.cc group_member.cc classic_member.cc consumer_member.cc group_worker.cc
               txn_worker.cc group_load.cc
               cluster.cc deletions.cc gone_check.cc voters.cc mover.cc moves.cc move_targets.cc
               sockets.cc sealed_stream.cc certificates.cc client_end.cc socket_connection.cc
               access_load.cc login_load.cc quota_load.cc secure_load.cc
               "${CMAKE_SOURCE_DIR}/src/net/connection.cc" "${CMAKE_SOURCE_DIR}/src/net/connections.cc"
               "${CMAKE_SOURCE_DIR}/src/net/peer_link.cc" "${CMAKE_SOURCE_DIR}/src/net/peer_links.cc"
               upgrade.cc compacted_log.cc cluster_watch.cc cluster_watch_compacted.cc
               cluster_nemesis.cc cluster_faults.cc cluster_run.cc zoo.cc
               zoo_doors.cc coverage.cc plan_client.cc plan_watch.cc dedup_load.cc volumes.cc)
set_source_files_properties(main.cc PROPERTIES COMPILE_DEFINITIONS
                            MILLRACE_SOURCE_DIR="${CMAKE_SOURCE_DIR}")
set_property(SOURCE main.cc APPEND PROPERTY COMPILE_DEFINITIONS MILLRACE_FILE_FAULTS="${file_faults}")
millrace_unity(millrace_sim main.cc)
target_compile_options(millrace_sim PRIVATE -O1)
# net's connections and links run unchanged, on the event loop of stand_in/.
target_include_directories(millrace_sim PRIVATE stand_in "${CMAKE_SOURCE_DIR}/tests" "${CMAKE_SOURCE_DIR}/src")
target_link_libraries(millrace_sim PRIVATE millrace_table_sim millrace_tiered_sim millrace_share_sim millrace_damage_sim
                      millrace_mirror_sim millrace_balancer_sim millrace_api millrace_node millrace_services millrace_plans millrace_broker
                      millrace_record millrace_wire millrace_test_support)

# Labelled so that `ctest -L sim` runs them and the quick run leaves them out.
add_test(NAME sim_seeds COMMAND millrace_sim --seeds-file "${CMAKE_CURRENT_SOURCE_DIR}/seeds.txt")
add_test(NAME sim_smoke COMMAND millrace_sim --seeds 1 40 --quiet)
add_test(NAME sim_smoke_long COMMAND millrace_sim --seeds 41 60 --quiet)
add_test(NAME sim_secure COMMAND millrace_sim --secure --seeds 1 4 --quiet)
add_test(NAME sim_determinism COMMAND millrace_sim --seeds 1 5 --quiet --check-determinism)
add_test(NAME sim_cluster COMMAND millrace_sim --nodes 3 --shards any --seeds 1 15 --quiet)
add_test(NAME sim_cluster_of_five COMMAND millrace_sim --nodes 5 --seeds 1 4 --quiet)
add_test(NAME sim_cluster_determinism
         COMMAND millrace_sim --nodes 3 --shards any --seeds 31 2 --quiet --check-determinism)
add_test(NAME sim_dedup COMMAND millrace_sim --dedup --shards any --seeds 1 6 --quiet)
add_test(NAME sim_plans COMMAND millrace_sim --nodes 4 --shards any --seeds 1 4 --quiet)
add_test(NAME sim_plans_long COMMAND millrace_sim --nodes 4 --shards any --seeds 5 4 --quiet)
add_test(NAME sim_balancer COMMAND millrace_sim --balancer --seeds 1 48 --quiet)
add_test(NAME sim_balancer_determinism
         COMMAND millrace_sim --balancer --shards any --seeds 49 4 --quiet --check-determinism)
add_test(NAME sim_repair COMMAND millrace_sim --repair --seeds 1 48 --quiet)
add_test(NAME sim_repair_determinism
         COMMAND millrace_sim --repair --shards any --seeds 49 3 --quiet --check-determinism)
# unit_table runs the seeds before these, and all planted faults of tables.
add_test(NAME sim_tables COMMAND millrace_sim --tables --seeds 21 20 --quiet --check-determinism)
add_test(NAME sim_tiered COMMAND millrace_sim --tiered --shards any --seeds 1 48 --quiet)
add_test(NAME sim_tiered_determinism
         COMMAND millrace_sim --tiered --shards any --seeds 49 4 --quiet --check-determinism)
add_test(NAME sim_share COMMAND millrace_sim --share --shards any --seeds 1 48 --quiet)
add_test(NAME sim_share_determinism
         COMMAND millrace_sim --share --shards any --seeds 49 2 --quiet --check-determinism)
add_test(NAME sim_mirror COMMAND millrace_sim --mirror --shards any --seeds 1 40 --quiet)
add_test(NAME sim_mirror_determinism
         COMMAND millrace_sim --mirror --shards any --seeds 41 3 --quiet --check-determinism)
add_test(NAME sim_damage COMMAND millrace_sim --damage --shards any --seeds 1 40 --quiet)
add_test(NAME sim_damage_determinism
         COMMAND millrace_sim --damage --shards any --seeds 41 3 --quiet --check-determinism)
add_test(NAME sim_recovery COMMAND millrace_sim --recovery --shards any --seeds 1 15 --quiet --check-determinism)
add_test(NAME sim_crash_steps COMMAND millrace_sim --crash-steps --stride 267)
add_test(NAME sim_crash_steps_long COMMAND millrace_sim --crash-steps --stride 89)
# Of the planted faults those that a few seeds find, by checks of different kinds.
add_test(NAME sim_zoo COMMAND millrace_sim --zoo acks-one votes-for-all isr-early copy-epoch watch-lost wakeup-lost
                              marker-flipped sync-of-logs acked-unwritten acked-before-sync
                              rights-for-all mutations-loose old-certificates one-name unsealed
                              window-not-rebuilt ids-collide log-ends-equal repair-skips never-scrubbed
                              plan-unsubmitted done-early throttle-left domains-unseen isr-shrunk
                              mode-ignored delay-ignored undo-forgotten never-even busy-fenced
                              hang-unnoticed offsets-unseen waits-for-moves waits-for-replicas
                              deleted-early empty-leader-deletes swept-late put-lost local-for-all aborts-unlisted snapshot-unread
                              remove-forgotten listing-short second-quorum
                              mirror-alters mirror-skips gap-forgotten offsets-unlimited failback-uncut
                              open-offsets-unseen absence-forgotten defaults-uncopied denials-dropped start-followed
                              revoked-acl-returns
                              release-archives renewal-unlocks accept-unstored revocation-assumed)
set_tests_properties(sim_seeds sim_cluster sim_secure sim_cluster_of_five sim_zoo sim_share sim_share_determinism
                     sim_dedup sim_tables sim_tiered sim_tiered_determinism sim_plans sim_balancer sim_balancer_determinism
                     sim_repair sim_repair_determinism sim_mirror sim_mirror_determinism sim_recovery
                     sim_damage sim_damage_determinism sim_cluster_determinism sim_smoke sim_determinism sim_crash_steps PROPERTIES
                     LABELS "sim" TIMEOUT 600)
set_tests_properties(sim_smoke_long sim_plans_long sim_crash_steps_long PROPERTIES LABELS "sim;long" TIMEOUT 1800)
set_tests_properties(sim_seeds PROPERTIES COST 200 TIMEOUT 1800)  # started last, it would run alone
if(MILLRACE_SANITIZE)  # instrumented runs take several times as long
    set_tests_properties(sim_cluster sim_smoke PROPERTIES TIMEOUT 1800)
endif()
