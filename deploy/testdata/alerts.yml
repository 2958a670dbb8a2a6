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
