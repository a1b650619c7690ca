# Alert rules for Quorate's servers and agents. They recognise both by their metrics, so jobs may
# have any name, and other targets too. With several clusters, give the servers and agents of each
# a target label `cluster`.
#
# Each `runbook_url` leads to the manual that the Debian package installs. To use a copy on the web,
# set Prometheus' external label `quorate_docs` to the URL of its folder `docs`.
groups:
  - name: quorate
    rules:
      # A target that is down has no series but `up`. These rules remember what it was for as long
      # as it stays down, also across a restart of Prometheus.
      - record: quorate:server:known
        expr: |
          group by (cluster, job, instance) (
            quorate_backbone_has_leader
            or (last_over_time(quorate:server:known[6h]) and on (cluster, job, instance) up == 0)
          )
      - record: quorate:agent:known
        expr: |
          group by (cluster, job, instance) (
            quorate_database_up
            or (last_over_time(quorate:agent:known[6h]) and on (cluster, job, instance) up == 0)
          )
      # A server without a leader may have missed a change of the members.
      - record: quorate:members:max
        expr: max by (cluster) (quorate_backbone_members and quorate_backbone_has_leader == 1)

      - alert: QuorateNoLeader
        # Remembers a cluster whose servers have all left service discovery, but not one that has
        # only been given its label `cluster`.
        expr: |
          group by (cluster) (
            last_over_time(quorate:server:known{cluster!=""}[6h])
            or (
              last_over_time(quorate:server:known{cluster=""}[6h])
              unless on (instance) quorate:server:known{cluster!=""}
            )
          )
          unless on (cluster) quorate_backbone_has_leader == 1
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: "The cluster has no leading server: elections and writes have stopped."
          runbook_url: "{{ or $externalLabels.quorate_docs `file:///usr/share/doc/quorate/docs` }}\
            /guides/runbook-servers.md#quoratenoleader"

      - alert: QuorateServerDown
        # A server that was removed from the cluster may still be a target: then all members answer.
        expr: |
          up == 0 and on (cluster, job, instance) quorate:server:known
          unless on (cluster) (
            count by (cluster) (group by (cluster, instance) (quorate_backbone_has_leader))
            >= quorate:members:max
          )
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The server {{ $labels.instance }} is down. The cluster needs a majority of its
            servers."
          runbook_url: "{{ or $externalLabels.quorate_docs `file:///usr/share/doc/quorate/docs` }}\
            /guides/runbook-servers.md#quorateserverdown"

      - alert: QuorateServerMissing
        expr: |
          count by (cluster) (group by (cluster, instance) (quorate:server:known))
          < quorate:members:max
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The cluster has a member that Prometheus does not see."
          runbook_url: "{{ or $externalLabels.quorate_docs `file:///usr/share/doc/quorate/docs` }}\
            /guides/runbook-servers.md#quorateservermissing"

      - alert: QuorateServerCutOff
        expr: quorate_backbone_has_leader == 0 and on (cluster) quorate_backbone_has_leader == 1
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} knows no leading server, although other servers do."
          runbook_url: "{{ or $externalLabels.quorate_docs `file:///usr/share/doc/quorate/docs` }}\
            /guides/runbook-servers.md#quorateservercutoff"

      - alert: QuoratePeerUnreachable
        # Three connections to each other server that is up.
        expr: |
          quorate_peer_connections < on (cluster) group_left ()
          3 * (count by (cluster) (group by (cluster, instance) (quorate_peer_connections)) - 1)
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot reach another server."
          runbook_url: "{{ or $externalLabels.quorate_docs `file:///usr/share/doc/quorate/docs` }}\
            /guides/runbook-servers.md#quoratepeerunreachable"

      - alert: QuorateLeaderChanges
        expr: max by (cluster) (increase(quorate_backbone_leader_changes_total[15m])) > 4
        labels: {severity: warning}
        annotations:
          summary: "The leading server keeps changing."
          runbook_url: "{{ or $externalLabels.quorate_docs `file:///usr/share/doc/quorate/docs` }}\
            /guides/runbook-servers.md#quorateleaderchanges"

      - alert: QuorateWritesStalled
        # Heartbeats can keep a leader in office while nothing commits.
        expr: |
          sum by (cluster) (increase(quorate_log_entries_total[1m])) > 0
          and sum by (cluster) (increase(quorate_backbone_applied_entries_total[1m])) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The log grows, but no server has applied an entry for a minute."
          runbook_url: "{{ or $externalLabels.quorate_docs `file:///usr/share/doc/quorate/docs` }}\
            /guides/runbook-servers.md#quoratewritesstalled"

      - alert: QuorateDiskStalled
        expr: quorate_disk_stalled == 1
        for: 5s
        labels: {severity: critical}
        annotations:
          summary: "Writes to the disk of {{ $labels.instance }} hang."
          runbook_url: "{{ or $externalLabels.quorate_docs `file:///usr/share/doc/quorate/docs` }}\
            /guides/runbook-servers.md#quoratediskstalled"

      - alert: QuorateSyncSlow
        expr: |
          histogram_quantile(
            0.99, sum by (cluster, instance, le) (rate(quorate_log_sync_seconds_bucket[5m]))
          ) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "One sync in a hundred takes over 0.1 s on {{ $labels.instance }}."
          runbook_url: "{{ or $externalLabels.quorate_docs `file:///usr/share/doc/quorate/docs` }}\
            /guides/runbook-servers.md#quoratesyncslow"

      - alert: QuorateDiskRots
        expr: increase(quorate_scrub_damaged_total[1d]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has found damaged data on its disk."
          runbook_url: "{{ or $externalLabels.quorate_docs `file:///usr/share/doc/quorate/docs` }}\
            /guides/runbook-servers.md#quoratediskrots"

      - alert: QuorateStateDiffers
        expr: quorate_state_differs == 1
        labels: {severity: critical}
        annotations:
          summary: "The state of {{ $labels.instance }} differs from that of the others."
          runbook_url: "{{ or $externalLabels.quorate_docs `file:///usr/share/doc/quorate/docs` }}\
            /guides/runbook-servers.md#quoratestatediffers"

      - alert: QuorateMajorityLost
        expr: quorate_majority_lost == 1
        labels: {severity: critical}
        annotations:
          summary: "Most servers have lost their disks. Keep the data of {{ $labels.instance }}."
          runbook_url: "{{ or $externalLabels.quorate_docs `file:///usr/share/doc/quorate/docs` }}\
            /guides/runbook-servers.md#quoratemajoritylost"

      - alert: QuorateStrangerKnocks
        # Replacing a member causes a short burst of refusals.
        expr: max by (cluster, instance, reason) (increase(quorate_peer_refused_total[2m])) > 2
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refuses a server: {{ $labels.reason }}."
          runbook_url: "{{ or $externalLabels.quorate_docs `file:///usr/share/doc/quorate/docs` }}\
            /guides/runbook-servers.md#quoratestrangerknocks"

      - alert: QuorateCertificateEnds
        expr: quorate_certificate_left_seconds < 14 * 86400
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The certificate of the {{ $labels.port }} port of {{ $labels.instance }} expires
            in {{ humanizeDuration $value }}."
          runbook_url: "{{ or $externalLabels.quorate_docs `file:///usr/share/doc/quorate/docs` }}\
            /guides/runbook-servers.md#quoratecertificateends"

      - alert: QuoratePeerTlsPending
        expr: quorate_peer_tls_pending == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has certificates, but still accepts plaintext from other
            servers."
          runbook_url: "{{ or $externalLabels.quorate_docs `file:///usr/share/doc/quorate/docs` }}\
            /guides/runbook-servers.md#quoratepeertlspending"

      - alert: QuorateAuditDamaged
        expr: quorate_audit_damaged > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The audit log of {{ $labels.instance }} is damaged, and no other server has
            repaired it."
          runbook_url: "{{ or $externalLabels.quorate_docs `file:///usr/share/doc/quorate/docs` }}\
            /guides/runbook-servers.md#quorateauditdamaged"

      - alert: QuorateTraceExportFails
        expr: quorate_trace_export_failing == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot export traces. Its log says why."
          runbook_url: "{{ or $externalLabels.quorate_docs `file:///usr/share/doc/quorate/docs` }}\
            /guides/runbook-servers.md#quoratetraceexportfails"

      - alert: QuorateClustersMixed
        expr: |
          count by (cluster) (group by (cluster, instance) (quorate_backbone_is_leader == 1)) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} clusters share one label `cluster`, so one hides the outages of
            another."
          runbook_url: "{{ or $externalLabels.quorate_docs `file:///usr/share/doc/quorate/docs` }}\
            /guides/runbook-servers.md#quorateclustersmixed"

      - alert: QuorateOverloaded
        expr: quorate_overloaded == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Requests wait for admission at {{ $labels.instance }}."
          runbook_url: "{{ or $externalLabels.quorate_docs `file:///usr/share/doc/quorate/docs` }}\
            /guides/runbook-load.md#quorateoverloaded"

      - alert: QuorateCallsRefused
        # The maximum counts a server once, however many jobs scrape it.
        expr: |
          sum by (cluster) (
            max by (cluster, instance, reason) (rate(quorate_calls_refused_total[5m]))
          ) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ humanize $value }} calls a second are refused."
          runbook_url: "{{ or $externalLabels.quorate_docs `file:///usr/share/doc/quorate/docs` }}\
            /guides/runbook-load.md#quoratecallsrefused"

      - alert: QuorateDegraded
        expr: max by (cluster) (quorate_degraded) == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The cluster is degraded: rebalancing and operations wait."
          runbook_url: "{{ or $externalLabels.quorate_docs `file:///usr/share/doc/quorate/docs` }}\
            /guides/runbook-load.md#quoratedegraded"

      - alert: QuorateExpiryLate
        expr: max by (cluster) (quorate_sessions_expiry_lag_seconds) > 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Sessions of dead nodes expire {{ humanizeDuration $value }} late."
          runbook_url: "{{ or $externalLabels.quorate_docs `file:///usr/share/doc/quorate/docs` }}\
            /guides/runbook-load.md#quorateexpirylate"

      - alert: QuorateMemoryShort
        expr: process_resident_memory_bytes / (quorate_memory_limit_bytes > 0) > 0.6
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses {{ humanizePercentage $value }} of its memory."
          runbook_url: "{{ or $externalLabels.quorate_docs `file:///usr/share/doc/quorate/docs` }}\
            /guides/runbook-load.md#quoratememoryshort"

      - alert: QuorateKeySpaceFills
        # Older servers have no tree.
        expr: |
          (quorate_kv_size_bytes + quorate_zookeeper_size_bytes or quorate_kv_size_bytes)
          / quorate_kv_quota_bytes > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Keys and znodes take {{ humanizePercentage $value }} of the quota of
            {{ $labels.instance }}."
          runbook_url: "{{ or $externalLabels.quorate_docs `file:///usr/share/doc/quorate/docs` }}\
            /guides/runbook-load.md#quoratekeyspacefills"

      - alert: QuorateAlarm
        expr: max by (cluster, alarm) (quorate_alarm) == 1
        labels: {severity: critical}
        annotations:
          summary: "The alarm {{ $labels.alarm }} is on: writes to the key space are refused."
          runbook_url: "{{ or $externalLabels.quorate_docs `file:///usr/share/doc/quorate/docs` }}\
            /guides/runbook-load.md#quoratealarm"

      - alert: QuorateZooKeeperClientsRefused
        expr: increase(quorate_zookeeper_refused_total[2m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} keeps turning away a ZooKeeper client."
          runbook_url: "{{ or $externalLabels.quorate_docs `file:///usr/share/doc/quorate/docs` }}\
            /guides/runbook-load.md#quoratezookeeperclientsrefused"

      - alert: QuorateNeedsAttention
        # All that `quorate status` lists for the cluster, except what has an alert of its own.
        expr: |
          max by (cluster, code) (
            quorate_problems{
              code!~"agents_missing|alarm|degraded|divergences_.*|group_leaderless|key_space_fills",
              code!~"leader_failed|no_primary|nodes_unhealthy|operations_paused|primary_unknown",
              code!~"set_recovered|shards_.*"
            }
          ) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Problems of the kind {{ $labels.code }}: {{ $value }}."
          runbook_url: "{{ or $externalLabels.quorate_docs `file:///usr/share/doc/quorate/docs` }}\
            /guides/runbook-groups.md#quorateneedsattention"

      - alert: QuorateGroupsVacant
        # Counts no group that its last contender has left in order.
        expr: max by (cluster) (quorate_groups_leaderless) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Groups without a leader: {{ $value }}."
          runbook_url: "{{ or $externalLabels.quorate_docs `file:///usr/share/doc/quorate/docs` }}\
            /guides/runbook-groups.md#quorategroupsvacant"

      - alert: QuorateShardsLeaderless
        expr: max by (cluster) (quorate_shards_leaderless) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Shards without a leader: {{ $value }}."
          runbook_url: "{{ or $externalLabels.quorate_docs `file:///usr/share/doc/quorate/docs` }}\
            /guides/runbook-groups.md#quorateshardsleaderless"

      - alert: QuorateShardsUnderReplicated
        expr: max by (cluster) (quorate_shards_under_replicated) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Shards that are short of replicas: {{ $value }}."
          runbook_url: "{{ or $externalLabels.quorate_docs `file:///usr/share/doc/quorate/docs` }}\
            /guides/runbook-groups.md#quorateshardsunderreplicated"

      - alert: QuorateShardsStuck
        expr: max by (cluster) (quorate_shards_stuck) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Shards that are stuck in a move: {{ $value }}."
          runbook_url: "{{ or $externalLabels.quorate_docs `file:///usr/share/doc/quorate/docs` }}\
            /guides/runbook-groups.md#quorateshardsstuck"

      - alert: QuorateNodesUnhealthy
        expr: max by (cluster) (quorate_nodes_unhealthy) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Unhealthy nodes: {{ $value }}."
          runbook_url: "{{ or $externalLabels.quorate_docs `file:///usr/share/doc/quorate/docs` }}\
            /guides/runbook-groups.md#quoratenodesunhealthy"

      - alert: QuorateAgentsMissing
        expr: max by (cluster) (quorate_agents_missing) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Missing agents: {{ $value }}."
          runbook_url: "{{ or $externalLabels.quorate_docs `file:///usr/share/doc/quorate/docs` }}\
            /guides/runbook-groups.md#quorateagentsmissing"

      - alert: QuorateOperationsPaused
        expr: max by (cluster) (quorate_operations_paused) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Operations that wait for a decision: {{ $value }}."
          runbook_url: "{{ or $externalLabels.quorate_docs `file:///usr/share/doc/quorate/docs` }}\
            /guides/runbook-groups.md#quorateoperationspaused"

      - alert: QuoratePlannerFails
        expr: increase(quorate_planner_failures_total[5m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "The planner of {{ $labels.instance }} panics: shard moves and operations wait."
          runbook_url: "{{ or $externalLabels.quorate_docs `file:///usr/share/doc/quorate/docs` }}\
            /guides/runbook-groups.md#quorateplannerfails"

      - alert: QuoratePlannerStuck
        expr: quorate_planner_busy == 1 and increase(quorate_planner_seconds_count[2m]) == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The planner of {{ $labels.instance }} hangs: shard moves and operations wait."
          runbook_url: "{{ or $externalLabels.quorate_docs `file:///usr/share/doc/quorate/docs` }}\
            /guides/runbook-groups.md#quorateplannerstuck"

      - alert: QuorateDatabaseNoPrimary
        # A primary goes on without its agent, and the other agents then still name it.
        expr: max by (cluster, set) (quorate_database_primary + quorate_database_primary_known) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.set }} has no primary."
          runbook_url: "{{ or $externalLabels.quorate_docs `file:///usr/share/doc/quorate/docs` }}\
            /guides/runbook-databases.md#quoratedatabasenoprimary"

      - alert: QuorateAgentDown
        expr: up == 0 and on (cluster, job, instance) quorate:agent:known
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The agent {{ $labels.instance }} is down: its databases take no part in
            failovers."
          runbook_url: "{{ or $externalLabels.quorate_docs `file:///usr/share/doc/quorate/docs` }}\
            /guides/runbook-databases.md#quorateagentdown"

      - alert: QuorateDatabaseUnhealthy
        expr: quorate_database_healthy == 0 unless quorate_database_spare == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.set }} at {{ $labels.instance }} is down or not in sync."
          runbook_url: "{{ or $externalLabels.quorate_docs `file:///usr/share/doc/quorate/docs` }}\
            /guides/runbook-databases.md#quoratedatabaseunhealthy"

      - alert: QuorateDatabaseNoFailover
        expr: max by (cluster, set) (quorate_database_failover_possible) == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.set }} would not survive the loss of its primary."
          runbook_url: "{{ or $externalLabels.quorate_docs `file:///usr/share/doc/quorate/docs` }}\
            /guides/runbook-databases.md#quoratedatabasenofailover"

      - alert: QuorateDatabaseOnPromises
        expr: quorate_database_on_promises == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The primary of {{ $labels.set }} reaches no Quorate server, and cannot be
            replaced."
          runbook_url: "{{ or $externalLabels.quorate_docs `file:///usr/share/doc/quorate/docs` }}\
            /guides/runbook-databases.md#quoratedatabaseonpromises"

      - alert: QuorateDatabaseFull
        expr: quorate_database_full == 1 and quorate_database_primary == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The primary of {{ $labels.set }} has reached maxmemory, and refuses writes."
          runbook_url: "{{ or $externalLabels.quorate_docs `file:///usr/share/doc/quorate/docs` }}\
            /guides/runbook-databases.md#quoratedatabasefull"

      - alert: QuorateDatabaseLoginFails
        expr: quorate_database_login_fails == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A password of {{ $labels.set }} at {{ $labels.instance }} is refused."
          runbook_url: "{{ or $externalLabels.quorate_docs `file:///usr/share/doc/quorate/docs` }}\
            /guides/runbook-databases.md#quoratedatabaseloginfails"

      - alert: QuorateDatabaseUnfenced
        expr: quorate_database_up == 1 and quorate_database_fenced == 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.set }} at {{ $labels.instance }} runs without the fence."
          runbook_url: "{{ or $externalLabels.quorate_docs `file:///usr/share/doc/quorate/docs` }}\
            /guides/runbook-databases.md#quoratedatabaseunfenced"

      - alert: QuorateSetRecovered
        expr: max by (cluster) (quorate_sets_recovered) > 0
        labels: {severity: warning}
        annotations:
          summary: "Sets that have recovered, and may lack their last writes: {{ $value }}."
          runbook_url: "{{ or $externalLabels.quorate_docs `file:///usr/share/doc/quorate/docs` }}\
            /guides/runbook-databases.md#quoratesetrecovered"

      - alert: QuorateDivergencesOpen
        expr: max by (cluster) (quorate_divergences_open) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Divergences that wait for a decision: {{ $value }}."
          runbook_url: "{{ or $externalLabels.quorate_docs `file:///usr/share/doc/quorate/docs` }}\
            /guides/runbook-databases.md#quoratedivergencesopen"

      - alert: QuorateDivergencesUnsaved
        expr: max by (cluster) (quorate_divergences_unsaved) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Replicas that cannot save their diverged writes: {{ $value }}."
          runbook_url: "{{ or $externalLabels.quorate_docs `file:///usr/share/doc/quorate/docs` }}\
            /guides/runbook-databases.md#quoratedivergencesunsaved"
