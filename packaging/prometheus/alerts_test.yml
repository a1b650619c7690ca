# promtool test rules packaging/prometheus/alerts_test.yml
rule_files: [alerts.yml]
evaluation_interval: 5s
tests:
  - interval: 5s
    input_series:
      - {series: 'quorate_backbone_has_leader{job="quorate", instance="s1"}', values: "1x60"}
      - {series: 'quorate_backbone_has_leader{job="quorate", instance="s2"}', values: "1x30 stale"}
      - {series: 'quorate_log_entries_total{job="quorate", instance="s1"}', values: "0+1x60"}
      - {series: 'quorate_backbone_applied_entries_total{job="quorate", instance="s1"}', values: "0+1x30 30x30"}
    alert_rule_test:
      - {eval_time: 150s, alertname: QuorateServerMissing, exp_alerts: []}
      - {eval_time: 150s, alertname: QuorateWritesStalled, exp_alerts: []}
      - eval_time: 300s
        alertname: QuorateServerMissing
        exp_alerts:
          - exp_labels: {severity: warning, job: quorate}
            exp_annotations:
              summary: "A server has vanished from service discovery: see `quorate member list`. After a planned removal, this ends in an hour."
      - eval_time: 300s
        alertname: QuorateWritesStalled
        exp_alerts:
          - exp_labels: {severity: critical, job: quorate}
            exp_annotations:
              summary: "The log grows, but no server has applied an entry for a minute: see `quorate status`."
  - interval: 5s
    input_series:
      - {series: 'quorate_peer_connections{job="quorate", instance="s1"}', values: "6x60"}
      - {series: 'quorate_peer_connections{job="quorate", instance="s2"}', values: "4x60"}
      - {series: 'quorate_peer_connections{job="quorate", instance="s3"}', values: "6x60"}
    alert_rule_test:
      - eval_time: 250s
        alertname: QuoratePeerUnreachable
        exp_alerts:
          - exp_labels: {severity: warning, job: quorate, instance: s2}
            exp_annotations:
              summary: "s2 cannot reach another server: see `quorate status`."
  - interval: 5s
    input_series:
      - {series: 'up{job="quorate", instance="s1"}', values: "1x60"}
      - {series: 'quorate_backbone_has_leader{job="quorate", instance="s1"}', values: "1x11 0x48"}
      - {series: 'quorate_backbone_has_leader{job="quorate", instance="s2"}', values: "1x23 0x36"}
      - {series: 'quorate_certificate_left_seconds{instance="s1", port="peer"}', values: "86400x60"}
      - {series: 'quorate_groups{instance="s1", phase="vacant"}', values: "0x60"}
    alert_rule_test:
      # s1 has no leader, but s2 still knows one.
      - {eval_time: 100s, alertname: QuorateNoLeader, exp_alerts: []}
      - eval_time: 100s
        alertname: QuorateServerCutOff
        exp_alerts:
          - exp_labels: {severity: warning, job: quorate, instance: s1}
            exp_annotations:
              summary: "s1 knows no leader, although other servers do."
      - eval_time: 150s
        alertname: QuorateNoLeader
        exp_alerts:
          - exp_labels: {severity: critical, job: quorate}
            exp_annotations:
              summary: "No server knows a leader: elections and writes have stopped."
      - {eval_time: 250s, alertname: QuorateServerDown, exp_alerts: []}
      - {eval_time: 250s, alertname: QuorateGroupsVacant, exp_alerts: []}
      - eval_time: 250s
        alertname: QuorateCertificateEnds
        exp_alerts:
          - exp_labels: {severity: warning, instance: s1, port: peer}
            exp_annotations:
              summary: "The certificate of the peer port of s1 expires in 1d 0h 0m 0s."
  # The last server of one cluster dies, and another cluster is well.
  - interval: 5s
    input_series:
      - {series: 'up{job="quorate", cluster="a", instance="a1"}', values: "1x9 0x5 stale"}
      - {series: 'quorate_backbone_has_leader{job="quorate", cluster="a", instance="a1"}', values: "1x9 stale"}
      - {series: 'up{job="quorate", cluster="b", instance="b1"}', values: "1x60"}
      - {series: 'quorate_backbone_has_leader{job="quorate", cluster="b", instance="b1"}', values: "1x60"}
      - {series: 'quorate_alarm{job="quorate", cluster="b", instance="b1", alarm="NOSPACE"}', values: "1x60"}
    alert_rule_test:
      - eval_time: 250s
        alertname: QuorateNoLeader
        exp_alerts:
          - exp_labels: {severity: critical, job: quorate, cluster: a}
            exp_annotations:
              summary: "No server knows a leader: elections and writes have stopped."
      - eval_time: 250s
        alertname: QuorateAlarm
        exp_alerts:
          - exp_labels: {severity: critical, job: quorate, cluster: b, alarm: NOSPACE}
            exp_annotations:
              summary: "The alarm NOSPACE is on: writes to the key space are refused."
  # One server of three is overloaded and short of memory. Another has no memory limit.
  - interval: 1m
    input_series:
      - {series: 'quorate_overloaded{instance="s1"}', values: "1x15"}
      - {series: 'quorate_overloaded{instance="s2"}', values: "0 1 0x13"}
      - {series: 'quorate_degraded{job="quorate", cluster="a", instance="s1"}', values: "1x15"}
      - {series: 'quorate_degraded{job="quorate", cluster="a", instance="s2"}', values: "1x15"}
      - {series: 'process_resident_memory_bytes{instance="s1"}', values: "700x15"}
      - {series: 'quorate_memory_limit_bytes{instance="s1"}', values: "1000x15"}
      - {series: 'process_resident_memory_bytes{instance="s2"}', values: "700x15"}
      - {series: 'quorate_memory_limit_bytes{instance="s2"}', values: "0x15"}
    alert_rule_test:
      - eval_time: 3m
        alertname: QuorateOverloaded
        exp_alerts:
          - exp_labels: {severity: warning, instance: s1}
            exp_annotations:
              summary: "Requests wait for admission at s1: quorate status names the callers."
      - {eval_time: 9m, alertname: QuorateDegraded, exp_alerts: []}
      - eval_time: 11m
        alertname: QuorateDegraded
        exp_alerts:
          - exp_labels: {severity: warning, job: quorate, cluster: a}
            exp_annotations:
              summary: "Rebalancing and operations wait: quorate overload says why."
      - eval_time: 6m
        alertname: QuorateMemoryShort
        exp_alerts:
          - exp_labels: {severity: warning, instance: s1}
            exp_annotations:
              summary: "s1 uses 70% of its memory: compact the key space, or raise the limit."
