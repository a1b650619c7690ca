# Alert rules for servers scraped as a job whose name begins with `quorate`. Give each cluster a job
# or a label `cluster` of its own. What to do: docs/reference/server.md, errors.md.
groups:
  - name: quorate
    rules:
      - alert: QuorateServerDown
        expr: up{job=~"quorate.*"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is down. The cluster needs a majority of its servers."
      - alert: QuorateNoLeader
        # Servers that are down have no series but `up`, and none once discovery drops them.
        expr: count by (job, cluster) (last_over_time(up{job=~"quorate.*"}[6h])) unless on (job, cluster) quorate_backbone_has_leader == 1
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: "No server knows a leader: elections and writes have stopped."
      - alert: QuorateServerMissing
        expr: count by (job, cluster) (quorate_backbone_has_leader) < max_over_time(count by (job, cluster) (quorate_backbone_has_leader)[1h:1m]) unless on (job, cluster) up == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "A server has vanished from service discovery: see `quorate member list`. After a planned removal, this ends in an hour."
      - alert: QuorateWritesStalled
        # Heartbeats can keep a leader in office while nothing commits.
        expr: sum by (job, cluster) (increase(quorate_log_entries_total[1m])) > 0 and sum by (job, cluster) (increase(quorate_backbone_applied_entries_total[1m])) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The log grows, but no server has applied an entry for a minute: see `quorate status`."
      - alert: QuorateServerCutOff
        expr: quorate_backbone_has_leader == 0 and on (job, cluster) quorate_backbone_has_leader == 1
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} knows no leader, although other servers do."
      - alert: QuoratePeerUnreachable
        # Three connections to each other server that is up.
        expr: quorate_peer_connections < on (job, cluster) group_left () 3 * (count by (job, cluster) (quorate_peer_connections) - 1)
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot reach another server: see `quorate status`."
      - alert: QuorateLeaderChanges
        expr: max by (job, cluster) (increase(quorate_backbone_leader_changes_total[15m])) > 4
        labels: {severity: warning}
        annotations:
          summary: "The backbone's leader keeps changing: check disks, network and timing."
      - alert: QuorateGroupsVacant
        expr: max by (job, cluster) (quorate_groups{phase="vacant"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} groups have had no leader for five minutes: `quorate why GROUP` says why."
      - alert: QuorateSyncSlow
        expr: histogram_quantile(0.99, sum by (job, cluster, instance, le) (rate(quorate_log_sync_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "One sync in a hundred takes over 0.1 s on {{ $labels.instance }}."
      - alert: QuorateDiskStalled
        expr: quorate_disk_stalled == 1
        for: 5s
        labels: {severity: critical}
        annotations:
          summary: "Writes to the disk of {{ $labels.instance }} hang."
      - alert: QuorateDiskRots
        expr: increase(quorate_scrub_damaged_total[1d]) > 0
        labels: {severity: warning}
        annotations:
          summary: "Stored data on {{ $labels.instance }} was damaged and has been repaired: replace the disk."
      - alert: QuorateStateDiffers
        expr: quorate_state_differs == 1
        labels: {severity: critical}
        annotations:
          summary: "The state of {{ $labels.instance }} differs from that of the others."
      - alert: QuorateMajorityLost
        expr: quorate_majority_lost == 1
        labels: {severity: critical}
        annotations:
          summary: "Most members have lost their disks, and may serve an empty cluster. Keep the data of {{ $labels.instance }}: see `quorate recover`."
      - alert: QuorateExpiryLate
        expr: max by (job, cluster) (quorate_sessions_expiry_lag_seconds) > 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Sessions of dead nodes expire {{ $value }} s late."
      - alert: QuorateCallsRefused
        expr: sum by (job, cluster) (rate(quorate_calls_refused_total[5m])) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} calls a second are refused."
      - alert: QuorateOverloaded
        expr: quorate_overloaded == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Requests wait for admission at {{ $labels.instance }}: quorate status names the callers."
      - alert: QuorateDegraded
        expr: max by (job, cluster) (quorate_degraded) == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Rebalancing and operations wait: quorate overload says why."
      - alert: QuorateMemoryShort
        expr: process_resident_memory_bytes / (quorate_memory_limit_bytes > 0) > 0.6
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses {{ humanizePercentage $value }} of its memory: compact the key space, or raise the limit."
      - alert: QuorateKeySpaceFills
        # Older servers have no tree.
        expr: (quorate_kv_size_bytes + quorate_zookeeper_size_bytes or quorate_kv_size_bytes) / quorate_kv_quota_bytes > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Keys and znodes have {{ humanizePercentage $value }} of the quota of {{ $labels.instance }}: compact the key space, or delete znodes."
      - alert: QuorateAlarm
        expr: max by (job, cluster, alarm) (quorate_alarm) == 1
        labels: {severity: critical}
        annotations:
          summary: "The alarm {{ $labels.alarm }} is on: writes to the key space are refused."
      - alert: QuorateStrangerKnocks
        expr: sum by (job, cluster, instance, reason) (increase(quorate_peer_refused_total[10m])) > 10
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refuses a server: {{ $labels.reason }}."
      - alert: QuoratePeerTlsPending
        expr: quorate_peer_tls_pending == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has certificates, but still accepts plaintext from other servers."
      - alert: QuorateCertificateEnds
        expr: quorate_certificate_left_seconds < 14 * 86400
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The certificate of the {{ $labels.port }} port of {{ $labels.instance }} expires in {{ humanizeDuration $value }}."
      - alert: QuoratePlannerFails
        expr: increase(quorate_planner_failures_total[5m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "The planner of {{ $labels.instance }} panics: shard moves and operations wait."
      - alert: QuoratePlannerStuck
        expr: quorate_planner_busy == 1 and increase(quorate_planner_seconds_count[2m]) == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The planner of {{ $labels.instance }} hangs: shard moves and operations wait."
      - alert: QuorateShardsLeaderless
        expr: max by (job, cluster) (quorate_shards_leaderless) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} shards have no leader: see quorate shards list."
      - alert: QuorateShardsUnderReplicated
        expr: max by (job, cluster) (quorate_shards_under_replicated) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} shards are short of replicas: see quorate shards list."
      - alert: QuorateShardsStuck
        expr: max by (job, cluster) (quorate_shards_stuck) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} shards are stuck in a move: see quorate shards list."
      - alert: QuorateOperationsPaused
        expr: max by (job, cluster) (quorate_operations_paused) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} operations wait for a decision: see quorate op list."
      - alert: QuorateSetRecovered
        expr: max by (job, cluster) (quorate_sets_recovered) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} sets have recovered by themselves, and may lack their last writes: see quorate status."
      - alert: QuorateDivergencesOpen
        expr: max by (job, cluster) (quorate_divergences_open) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} divergences wait for a decision: see quorate divergence list."
      - alert: QuorateDivergencesUnsaved
        expr: max by (job, cluster) (quorate_divergences_unsaved) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} replicas cannot save their diverged writes: see quorate divergence list."
      - alert: QuorateZooKeeperClientsRefused
        expr: increase(quorate_zookeeper_refused_total[2m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} keeps turning away a ZooKeeper client: see quorate status."
      - alert: QuorateTraceExportFails
        expr: quorate_trace_export_failing == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot export traces. Its log says why."
      - alert: QuorateAuditDamaged
        expr: quorate_audit_damaged > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The audit log of {{ $labels.instance }} is damaged, and no other server has repaired it."
      - alert: QuorateAgentsMissing
        expr: max by (job, cluster) (quorate_agents_missing) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} agents are away: see quorate op agents --all."
      - alert: QuorateNodesUnhealthy
        expr: max by (job, cluster) (quorate_nodes_unhealthy) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} nodes are unhealthy: see quorate op agents."
      - alert: QuorateDatabaseNoPrimary
        expr: max by (job, cluster, set) (quorate_database_primary) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.set }} has no primary: see quorate redis status."
      - alert: QuorateDatabaseUnhealthy
        expr: quorate_database_healthy == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.set }} at {{ $labels.instance }} is down or not in sync: see quorate redis status."
      - alert: QuorateDatabaseNoFailover
        expr: max by (job, cluster, set) (quorate_database_failover_possible) == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.set }} would not survive the loss of its primary: ask SENTINEL CKQUORUM."
      - alert: QuorateDatabaseOnPromises
        expr: quorate_database_on_promises == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The primary of {{ $labels.set }} reaches no Quorate server, and cannot be replaced."
      - alert: QuorateDatabaseLoginFails
        expr: quorate_database_login_fails == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A password of {{ $labels.set }} at {{ $labels.instance }} is refused; see `quorate redis status`."
      - alert: QuorateDatabaseUnfenced
        expr: quorate_database_up == 1 and quorate_database_fenced == 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.set }} at {{ $labels.instance }} runs without the fence."
