# Input for "promtool test rules"; see TestRulesByPrometheus.
rule_files: [../prometheus/hawser.rules.yml]
tests:
  - name: memory and storage
    interval: 1m
    input_series:
      - {series: 'hawser_node_memory_needed_bytes{instance="full"}', values: 90x6}
      - {series: 'hawser_node_memory_limit_bytes{instance="full"}', values: 100x6}
      - {series: 'hawser_node_memory_needed_bytes{instance="healthy"}', values: 80x6}
      - {series: 'hawser_node_memory_limit_bytes{instance="healthy"}', values: 100x6}
      - {series: 'hawser_node_memory_needed_bytes{instance="burst"}', values: 10x4 95 95}
      - {series: 'hawser_node_memory_limit_bytes{instance="burst"}', values: 100x6}
      - {series: 'hawser_node_memory_needed_bytes{instance="unlimited"}', values: 90x6}
      - {series: 'hawser_node_memory_limit_bytes{instance="unlimited"}', values: 0x6}
      - {series: 'hawser_fabric_state_storage_used_ratio{instance="full"}', values: 0.72x6}
      - {series: 'hawser_fabric_state_storage_used_ratio{instance="healthy"}', values: 0.6x6}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertname=~"HawserMemory|HawserStateStorage", alertstate="firing"})
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="HawserMemory", instance="full"}', value: 1}
          - {labels: '{alertname="HawserStateStorage", instance="full"}', value: 1}
  - name: certificates that expire soon
    interval: 4m
    input_series:
      - {series: 'hawser_node_certificate_expiry_timestamp_seconds{instance="short-lived", setting="edge.tls_cert_file"}', values: 259200x20}
      - {series: 'hawser_node_certificate_expires_soon{instance="short-lived", setting="edge.tls_cert_file"}', values: 0x20}
      - {series: 'hawser_node_certificate_expiry_timestamp_seconds{instance="overdue", setting="edge.tls_cert_file"}', values: 2500000x20}
      - {series: 'hawser_node_certificate_expires_soon{instance="overdue", setting="edge.tls_cert_file"}', values: 1x20}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 70m
        exp_samples:
          - {labels: '{alertname="HawserCertificateEnds", instance="overdue"}', value: 1}
  - name: expired certificates
    interval: 1m
    input_series:
      - {series: 'hawser_node_certificate_expiry_timestamp_seconds{instance="expired", setting="edge.tls_cert_file"}', values: 30x6}
      - {series: 'hawser_node_certificate_expiry_timestamp_seconds{instance="valid", setting="edge.tls_cert_file"}', values: 86400x6}
      - {series: 'hawser_node_certificate_expiry_timestamp_seconds{instance="acme", setting="edge.tls_cert_file"}', values: 30x6}
      - {series: 'hawser_node_certificate_expiry_timestamp_seconds{instance="acme", setting="admin.tls_cert_file"}', values: 30x6}
      - {series: 'hawser_edge_acme_expiry_timestamp_seconds{instance="acme"}', values: 7776000x6}
    promql_expr_test:
      - expr: count by (instance, setting) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - {labels: '{instance="expired", setting="edge.tls_cert_file"}', value: 1}
          - {labels: '{instance="acme", setting="admin.tls_cert_file"}', value: 1}
  - name: jobs that have never been scraped
    interval: 1m
    input_series:
      - {series: 'up{job="hawser-us", instance="a:8090"}', values: 0x5}
      - {series: 'up{job="hawser-node-exporter", instance="a:9100"}', values: 0x5}
      - {series: 'up{job="shop", instance="b:8090"}', values: 0x5}
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="HawserDown", job="hawser-us"}', value: 1}
  - name: leader changes
    interval: 2m
    input_series:
      # In both jobs, the node restarts after four changes.
      - {series: 'hawser_cluster_leader_changes_total{job="six"}', values: 0x10 1 2 3 4 0 1 2x5}
      - {series: 'hawser_cluster_leader_changes_total{job="seven"}', values: 0x10 1 2 3 4 0 1 2 3x4}
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 41m
        exp_samples:
          - {labels: '{alertname="HawserLeaderFlaps", job="seven"}', value: 1}
  - name: several clusters and other programs
    interval: 1m
    input_series:
      # The job hawser is healthy. A rolling restart has closed its clients that cannot move.
      - {series: 'hawser_cluster_leader{job="hawser", instance="a"}', values: 1x20}
      - {series: 'hawser_cluster_ring_version{job="hawser", instance="a"}', values: 5x20}
      - {series: 'hawser_actors_connections{job="hawser", instance="a"}', values: 1000000x20}
      - {series: 'hawser_journal_alike_losses{job="hawser", instance="a"}', values: 200x20}
      - {series: 'hawser_journal_disconnects{job="hawser", instance="a", cause="moved"}', values: 5000x20}
      - {series: 'hawser_journal_disconnect_ratio{job="hawser", instance="a", period="5m"}', values: 0.005x20}
      - {series: 'hawser_actors_closed_total{job="hawser", instance="a", cause="slow_consumer"}', values: 0+120x20}
      - {series: 'hawser_actors_opened_total{job="hawser", instance="a"}', values: 0+600x20}
      - {series: 'hawser_edge_refused_total{job="hawser", instance="a", reason="per_ip"}', values: 0+600x20}
      # The job eu has a leader and several faults.
      - {series: 'hawser_cluster_leader{job="eu", instance="a"}', values: 1x20}
      - {series: 'hawser_cluster_ring_version{job="eu", instance="a"}', values: 9x20}
      - {series: 'hawser_cluster_ring_version{job="eu", instance="b"}', values: 8x20}
      - {series: 'hawser_actors_connections{job="eu", instance="a"}', values: 1000x20}
      - {series: 'hawser_journal_alike_losses{job="eu", instance="a"}', values: 200x20}
      - {series: 'hawser_journal_disconnects{job="eu", instance="a", cause="node_lost"}', values: 5x20}
      - {series: 'hawser_journal_disconnect_ratio{job="eu", instance="a", period="5m"}', values: 0.005x20}
      - {series: 'hawser_actors_closed_total{job="eu", instance="a", cause="slow_consumer"}', values: 0+120x20}
      - {series: 'hawser_actors_opened_total{job="eu", instance="a"}', values: 0+6x20}
      - {series: 'hawser_edge_refused_total{job="eu", instance="a", reason="per_ip"}', values: 0+600x20}
      - {series: 'process_open_fds{job="eu", instance="a"}', values: 900x20}
      - {series: 'process_max_fds{job="eu", instance="a"}', values: 1024x20}
      - {series: 'process_start_time_seconds{job="eu", instance="a"}', values: 0+60x20}
      - {series: 'hawser_cluster_leader{job="eu", instance="c"}', values: 0 stale}
      - {series: 'up{job="eu", instance="c"}', values: 1 0x20}
      # The job hawser-us has no leader, and one of its nodes has never responded.
      - {series: 'hawser_cluster_leader{job="hawser-us", instance="a"}', values: 0x20}
      - {series: 'up{job="hawser-us", instance="b"}', values: 0x20}
      # These targets are other programs.
      - {series: 'up{job="eu", instance="shop"}', values: 0x20}
      - {series: 'up{job="hawser-machines", instance="a"}', values: 0x20}
      - {series: 'process_open_fds{job="shop", instance="a"}', values: 900x20}
      - {series: 'process_max_fds{job="shop", instance="a"}', values: 1024x20}
      - {series: 'process_start_time_seconds{job="shop", instance="a"}', values: 0+60x20}
    promql_expr_test:
      - expr: count by (alertname, job, instance) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="HawserRingBehind", job="eu", instance="b"}', value: 1}
          - {labels: '{alertname="HawserClientsLost", job="eu", instance="a"}', value: 1}
          - {labels: '{alertname="HawserDisconnectRate", job="eu"}', value: 1}
          - {labels: '{alertname="HawserSlowReaders", job="eu", instance="a"}', value: 1}
          - {labels: '{alertname="HawserRefuses", job="eu", instance="a"}', value: 1}
          - {labels: '{alertname="HawserFiles", job="eu", instance="a"}', value: 1}
          - {labels: '{alertname="HawserCrashes", job="eu", instance="a"}', value: 1}
          - {labels: '{alertname="HawserDown", job="eu", instance="c"}', value: 1}
          - {labels: '{alertname="HawserNoLeader", job="hawser-us"}', value: 1}
          - {labels: '{alertname="HawserDown", job="hawser-us", instance="b"}', value: 1}
