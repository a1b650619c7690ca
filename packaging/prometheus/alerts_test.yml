# packaging/prometheus/check runs these tests three times, with other names for the jobs `quorate`,
# `quorate-agents` and `node`. Most tests list all alerts that fire, so false alarms fail them.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - name: healthy servers and agents never alert, even beside a target that is down
    interval: 1m
    input_series:
      - {series: 'up{job="quorate", instance="s1"}', values: 1x70}
      - {series: 'quorate_backbone_has_leader{job="quorate", instance="s1"}', values: 1x70}
      - {series: 'quorate_backbone_is_leader{job="quorate", instance="s1"}', values: 1x70}
      - {series: 'quorate_backbone_members{job="quorate", instance="s1"}', values: 1x70}
      - {series: 'quorate_peer_connections{job="quorate", instance="s1"}', values: 0x70}
      # A second job scrapes the same server.
      - {series: 'up{job="copy", instance="s1"}', values: 1x70}
      - {series: 'quorate_backbone_has_leader{job="copy", instance="s1"}', values: 1x70}
      - {series: 'quorate_backbone_is_leader{job="copy", instance="s1"}', values: 1x70}
      - {series: 'quorate_peer_connections{job="copy", instance="s1"}', values: 0x70}
      # Nobody contends for these groups.
      - {series: 'quorate_groups{job="quorate", instance="s1", phase="vacant"}', values: 3x70}
      - {series: 'quorate_groups_leaderless{job="quorate", instance="s1"}', values: 0x70}
      # A spare. This Prometheus scrapes no server of its cluster.
      - {series: 'up{job="quorate-agents", cluster="b", instance="a1"}', values: 1x70}
      - series: 'quorate_database_up{job="quorate-agents", cluster="b", instance="a1", set="db"}'
        values: 1x70
      - series: 'quorate_database_healthy{job="quorate-agents", cluster="b", instance="a1"}'
        values: 0x70
      - series: 'quorate_database_spare{job="quorate-agents", cluster="b", instance="a1"}'
        values: 1x70
      - {series: 'up{job="node", instance="other"}', values: 1x5 0x64}
      - {series: 'up{job="same-host", instance="s1"}', values: 1x5 0x64}
    promql_expr_test:
      - {eval_time: 70m, expr: "count_over_time(ALERTS[70m])", exp_samples: []}

  - name: one cluster in three jobs loses a server, which is then removed but stays a target
    interval: 1m
    input_series:
      - {series: 'up{job="quorate", instance="s1"}', values: 1x20}
      - {series: 'up{job="zone-b", instance="s2"}', values: 1x20}
      - {series: 'up{job="zone-c", instance="s3"}', values: 1x2 0x17}
      - {series: 'quorate_backbone_has_leader{job="quorate", instance="s1"}', values: 1x20}
      - {series: 'quorate_backbone_has_leader{job="zone-b", instance="s2"}', values: 1x20}
      - {series: 'quorate_backbone_has_leader{job="zone-c", instance="s3"}', values: 1x2 stale}
      - {series: 'quorate_backbone_members{job="quorate", instance="s1"}', values: 3x10 2x9}
    promql_expr_test:
      - eval_time: 10m
        expr: &firing count by (alertname, cluster, instance) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="QuorateServerDown", instance="s3"}', value: 1}]
      - {eval_time: 12m, expr: *firing, exp_samples: []}

  - name: a server leaves service discovery, and is then removed
    interval: 1m
    input_series:
      - {series: 'quorate_backbone_has_leader{job="quorate", instance="s1"}', values: 1x20}
      - {series: 'quorate_backbone_has_leader{job="quorate", instance="s2"}', values: 1x2 stale}
      - {series: 'quorate_backbone_members{job="quorate", instance="s1"}', values: 2x10 1x9}
    promql_expr_test:
      - eval_time: 10m
        expr: *firing
        exp_samples: [{labels: '{alertname="QuorateServerMissing"}', value: 1}]
      - {eval_time: 12m, expr: *firing, exp_samples: []}

  - name: cluster a stays down, b leaves service discovery for good, and c is well
    interval: 1m
    input_series:
      - {series: 'up{job="quorate", cluster="a", instance="s1"}', values: 1x2 0x400}
      - {series: 'up{job="quorate", cluster="b", instance="s1"}', values: 1x2 stale}
      - {series: 'up{job="quorate", cluster="c", instance="s1"}', values: 1x400}
      - series: 'quorate_backbone_has_leader{job="quorate", cluster="a", instance="s1"}'
        values: 1x2 stale
      - series: 'quorate_backbone_has_leader{job="quorate", cluster="b", instance="s1"}'
        values: 1x2 stale
      - series: 'quorate_backbone_has_leader{job="quorate", cluster="c", instance="s1"}'
        values: 1x400
    promql_expr_test:
      - eval_time: 5m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="QuorateServerDown", cluster="a", instance="s1"}', value: 1}
          - {labels: '{alertname="QuorateNoLeader", cluster="a"}', value: 1}
          - {labels: '{alertname="QuorateNoLeader", cluster="b"}', value: 1}
      - eval_time: 6h10m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="QuorateServerDown", cluster="a", instance="s1"}', value: 1}
          - {labels: '{alertname="QuorateNoLeader", cluster="a"}', value: 1}

  - name: two clusters lack the label, and then get it
    interval: 1m
    input_series:
      - {series: 'quorate_backbone_has_leader{job="quorate", instance="a1"}', values: 1x7 stale}
      - {series: 'quorate_backbone_is_leader{job="quorate", instance="a1"}', values: 1x7 stale}
      - {series: 'quorate_backbone_is_leader{job="second", instance="b1"}', values: 1x7 stale}
      - series: 'quorate_backbone_has_leader{job="quorate", cluster="a", instance="a1"}'
        values: _x8 1x5
    promql_expr_test:
      - eval_time: 6m
        expr: *firing
        exp_samples: [{labels: '{alertname="QuorateClustersMixed"}', value: 1}]
      - {eval_time: 12m, expr: *firing, exp_samples: []}

  - name: the primary's agent goes down, then the primary; the agent is then no target any more
    interval: 1m
    input_series:
      - {series: 'up{job="quorate-agents", instance="a1"}', values: 1x2 0x9 stale}
      - series: 'quorate_database_up{job="quorate-agents", instance="a1", set="db"}'
        values: 1x2 stale
      - series: 'quorate_database_primary{job="quorate-agents", instance="a1", set="db"}'
        values: 1x2 stale
      - series: 'quorate_database_primary_known{job="quorate-agents", instance="a1", set="db"}'
        values: 1x2 stale
      - series: 'quorate_database_primary{job="quorate-agents", instance="a2", set="db"}'
        values: 0x20
      - series: 'quorate_database_primary_known{job="quorate-agents", instance="a2", set="db"}'
        values: 1x7 0x12
    promql_expr_test:
      - eval_time: 6m
        expr: *firing
        exp_samples: [{labels: '{alertname="QuorateAgentDown", instance="a1"}', value: 1}]
      - eval_time: 15m
        expr: *firing
        exp_samples: [{labels: '{alertname="QuorateDatabaseNoPrimary"}', value: 1}]

  - name: a full Redis pages once, for its primary
    interval: 1m
    input_series:
      - {series: 'quorate_database_full{instance="a1", set="db"}', values: 1x5}
      - {series: 'quorate_database_full{instance="a2", set="db"}', values: 1x5}
      - {series: 'quorate_database_primary{instance="a1", set="db"}', values: 1x5}
      - {series: 'quorate_database_primary{instance="a2", set="db"}', values: 0x5}
    promql_expr_test:
      - eval_time: 3m
        expr: *firing
        exp_samples: [{labels: '{alertname="QuorateDatabaseFull", instance="a1"}', value: 1}]

  - name: a host of `redis run` is one target with a server and an agent
    interval: 1m
    input_series:
      - {series: 'up{job="quorate", instance="h1"}', values: 1x2 0x5}
      - {series: 'quorate_database_up{job="quorate", instance="h1", set="db"}', values: 1x2 stale}
      - {series: 'quorate_backbone_has_leader{job="quorate", instance="h1"}', values: 1x2 stale}
      - {series: 'quorate_backbone_has_leader{job="quorate", instance="h2"}', values: 1x8}
    promql_expr_test:
      - eval_time: 6m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="QuorateServerDown", instance="h1"}', value: 1}
          - {labels: '{alertname="QuorateAgentDown", instance="h1"}', value: 1}

  - name: one server is cut off, and then the other loses the leader too
    interval: 1m
    input_series:
      - {series: 'quorate_backbone_has_leader{job="quorate", instance="s1"}', values: 1 0x9}
      - {series: 'quorate_backbone_has_leader{job="zone-b", instance="s2"}', values: 1x4 0x5}
    promql_expr_test:
      - eval_time: 3m
        expr: *firing
        exp_samples: [{labels: '{alertname="QuorateServerCutOff", instance="s1"}', value: 1}]
      - eval_time: 7m
        expr: *firing
        exp_samples: [{labels: '{alertname="QuorateNoLeader"}', value: 1}]

  - name: a link is cut, nothing is applied, and a group with contenders has no leader
    interval: 15s
    input_series:
      - {series: 'quorate_peer_connections{job="quorate", instance="s1"}', values: 6x30}
      - {series: 'quorate_peer_connections{job="zone-b", instance="s2"}', values: 4x30}
      - {series: 'quorate_peer_connections{job="zone-c", instance="s3"}', values: 6x30}
      - {series: 'quorate_log_entries_total{job="quorate", instance="s1"}', values: 0+1x30}
      - series: 'quorate_backbone_applied_entries_total{job="quorate", instance="s1"}'
        values: 0+1x10 10x20
      - {series: 'quorate_groups_leaderless{job="quorate", instance="s1"}', values: 1x30}
    promql_expr_test:
      - {eval_time: 1m, expr: *firing, exp_samples: []}
      - eval_time: 6m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="QuoratePeerUnreachable", instance="s2"}', value: 1}
          - {labels: '{alertname="QuorateWritesStalled"}', value: 1}
          - {labels: '{alertname="QuorateGroupsVacant"}', value: 1}

  - name: one server is overloaded and short of memory; another has no memory limit
    interval: 1m
    input_series:
      - {series: 'quorate_overloaded{job="quorate", instance="s1"}', values: 1x15}
      - {series: 'quorate_overloaded{job="quorate", instance="s2"}', values: 0 1 0x13}
      - {series: 'quorate_degraded{job="quorate", instance="s1"}', values: 1x15}
      - {series: 'quorate_degraded{job="zone-b", instance="s2"}', values: 1x15}
      - {series: 'process_resident_memory_bytes{job="quorate", instance="s1"}', values: 700x15}
      - {series: 'quorate_memory_limit_bytes{job="quorate", instance="s1"}', values: 1000x15}
      - {series: 'process_resident_memory_bytes{job="quorate", instance="s2"}', values: 700x15}
      - {series: 'quorate_memory_limit_bytes{job="quorate", instance="s2"}', values: 0x15}
      - {series: 'process_resident_memory_bytes{job="node", instance="other"}', values: 900x15}
    promql_expr_test:
      - eval_time: 3m
        expr: *firing
        exp_samples: [{labels: '{alertname="QuorateOverloaded", instance="s1"}', value: 1}]
      - eval_time: 11m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="QuorateOverloaded", instance="s1"}', value: 1}
          - {labels: '{alertname="QuorateMemoryShort", instance="s1"}', value: 1}
          - {labels: '{alertname="QuorateDegraded"}', value: 1}

  - name: a burst of refused peers is no alert, but a lasting stream is
    interval: 30s
    input_series:
      - {series: 'quorate_peer_refused_total{instance="s1", reason="by_peer"}', values: 0 40x20}
      - {series: 'quorate_peer_refused_total{instance="s2", reason="removed"}', values: 0+9x20}
    promql_expr_test:
      - eval_time: 8m
        expr: *firing
        exp_samples: [{labels: '{alertname="QuorateStrangerKnocks", instance="s2"}', value: 1}]

  - name: an alert links to the runbook of the package
    interval: 1m
    input_series:
      - {series: 'quorate_certificate_left_seconds{instance="s1", port="peer"}', values: 86400x5}
    alert_rule_test:
      - eval_time: 3m
        alertname: QuorateCertificateEnds
        exp_alerts:
          - exp_labels: {severity: warning, instance: s1, port: peer}
            exp_annotations:
              summary: The certificate of the peer port of s1 expires in 1d 0h 0m 0s.
              runbook_url:
                file:///usr/share/doc/quorate/docs/guides/runbook-servers.md#quoratecertificateends

  - name: an external label moves the runbook
    interval: 1m
    external_labels: {quorate_docs: "https://wiki.example.org/quorate"}
    input_series:
      - {series: 'quorate_alarm{cluster="b", instance="s1", alarm="NOSPACE"}', values: 1x5}
    alert_rule_test:
      - eval_time: 1m
        alertname: QuorateAlarm
        exp_alerts:
          - exp_labels: {severity: critical, cluster: b, alarm: NOSPACE}
            exp_annotations:
              summary: "The alarm NOSPACE is on: writes to the key space are refused."
              runbook_url: https://wiki.example.org/quorate/guides/runbook-load.md#quoratealarm
