# Prometheus alerting and recording rules for hawser. Each alert links to a section of
# RUNBOOK.md. Give each cluster its own scrape job, such as hawser and hawser-eu:
#
#   scrape_configs:
#     - job_name: hawser
#       scheme: https
#       tls_config: {ca_file: /etc/prometheus/hawser-ca.crt}
#       static_configs: [{targets: [10.0.0.1:8090, 10.0.0.2:8090, 10.0.0.3:8090]}]
#
# The severity "page" means that clients are affected now. The severity "ticket" means that
# clients may be affected if the problem is not fixed.
#
# Every rule keeps the label "job", so that clusters do not affect each other. Other programs also
# have the series up and process_*. The rules recognize a node by hawser_cluster_leader.
groups:
  - name: hawser-figures
    rules:
      - record: hawser:connections:sum
        expr: sum by (job) (hawser_actors_connections)
      # The disconnect rate that the leader reports. See "The disconnect rate" in manual/operate/monitoring.md.
      - record: hawser:disconnect_rate:ratio5m
        expr: max by (job) (hawser_journal_disconnect_ratio{period="5m"})
      # The part of that rate without drains, which close the clients that cannot move in every rolling restart.
      - record: hawser:unplanned_disconnect_rate:ratio5m
        expr: >-
          hawser:disconnect_rate:ratio5m
          * sum by (job) (max by (job, cause) (hawser_journal_disconnects{cause!~"moved|shutdown"}))
          / clamp_min(sum by (job) (max by (job, cause) (hawser_journal_disconnects)), 1)
      # Fraction of connections lost in 5 minutes, including losses in the clients' networks but
      # excluding connections closed by clients or operators, and logins that have ended.
      - record: hawser:lost_connections:ratio5m
        expr: >-
          sum by (job) (increase(hawser_actors_closed_total{cause!~"client_closed|client_gone|moved|shutdown|kicked|replaced|session_limit|no_status|tenant_limit|tenant_suspended|tenant_removed|token_expired|forbidden"}[5m]))
          / clamp_min(sum by (job) (hawser_actors_connections), 1)
      - record: hawser:frames_per_write:ratio5m
        expr: sum by (job) (rate(hawser_edge_written_frames_total[5m])) / clamp_min(sum by (job) (rate(hawser_edge_writes_total[5m])), 1)
  - name: hawser-alarms
    rules:
      # A target that has not responded for a day is recognized only by the name of its job. A job
      # such as hawser-node-exporter can be another program, so it also needs the default admin port.
      - alert: HawserDown
        expr: >-
          up{job="hawser"} == 0
          or up{job=~"hawser.+", instance=~".+:8090"} == 0
          or up{job=~"hawser.+"} == 0 and on (job) last_over_time(hawser_cluster_leader[1d])
          or up == 0 and on (job, instance) last_over_time(hawser_cluster_leader[1d])
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} is not responding on its admin port"
          runbook: RUNBOOK.md#a-node-is-not-responding
      - alert: HawserCoreNodeDown
        expr: >-
          up == 0 and on (job, instance) last_over_time(hawser_cluster_core_node[1h]) == 1
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "Core node {{ $labels.instance }} is not responding; start it, or run hawser doctor to see whether the cluster replaces it"
          runbook: RUNBOOK.md#a-core-node-is-down
      - alert: HawserNotReady
        expr: >-
          hawser_node_ready == 0 and on (job, instance) hawser_node_draining == 0 and on (job, instance) time() - process_start_time_seconds > 60
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} is not ready; check its /readyz endpoint for the reason"
          runbook: RUNBOOK.md#a-node-is-not-ready
      - alert: HawserNoLeader
        expr: >-
          sum by (job) (hawser_cluster_leader) == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "The cluster has no leader, so the placement ring cannot be changed; if half of the core nodes are down, publications fail too"
          runbook: RUNBOOK.md#lost-quorum
      - alert: HawserTwoLeaders
        expr: >-
          sum by (job) (hawser_cluster_leader) > 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "More than one node reports being the leader; either a node is partitioned or two clusters share this Prometheus job"
          runbook: RUNBOOK.md#lost-quorum
      - alert: HawserVoterMissing
        expr: >-
          max by (job) (hawser_cluster_voters) - sum by (job) (hawser_cluster_voter) > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} Raft voters are unavailable, which reduces the cluster's failure tolerance"
          runbook: RUNBOOK.md#a-voter-is-missing
      - alert: HawserNoSpare
        expr: >-
          max by (job) (hawser_cluster_failures_survived) == 0 and max by (job) (hawser_cluster_nodes) > 2
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "One more node failure would make history unavailable or prevent changes to the placement ring"
          runbook: RUNBOOK.md#low-failure-tolerance
      - alert: HawserZoneAtRisk
        expr: >-
          max by (job) (hawser_cluster_zone_loss_survived) == 0 and max by (job) (hawser_cluster_nodes) > 2
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "The loss of one zone would make history unavailable or prevent changes to the placement ring"
          runbook: RUNBOOK.md#low-failure-tolerance
      - alert: HawserFrozen
        expr: >-
          max by (job) (hawser_cluster_frozen) == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "The placement ring is frozen; automatic evictions and health changes are suspended"
          runbook: RUNBOOK.md#frozen-ring
      - alert: HawserEvictionsBlocked
        expr: >-
          max by (job) (hawser_cluster_evictions_blocked) == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The leader has suspended evictions because its failure detection is unreliable"
          runbook: RUNBOOK.md#evictions-are-blocked
      - alert: HawserEvicted
        expr: >-
          sum by (job) (increase(hawser_cluster_evictions_total[5m])) > 0
        labels: {severity: page}
        annotations:
          summary: "A node was evicted from the cluster in the last 5 minutes"
          runbook: RUNBOOK.md#a-node-was-evicted
      - alert: HawserUnhealthy
        expr: >-
          hawser_cluster_health_ratio < 1 and hawser_cluster_active == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} is unhealthy; its effective weight is reduced to {{ $value | humanizePercentage }}"
          runbook: RUNBOOK.md#a-node-is-unhealthy
      - alert: HawserRingBehind
        expr: >-
          max by (job) (hawser_cluster_ring_version) - on (job) group_right hawser_cluster_ring_version > 0
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} is using an outdated version of the placement ring"
          runbook: RUNBOOK.md#a-node-has-an-outdated-ring
      - alert: HawserRingRefused
        expr: >-
          increase(hawser_cluster_rings_refused_total[10m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} rejected a placement ring update that was corrupt or came from another cluster"
          runbook: RUNBOOK.md#a-node-has-an-outdated-ring
      # increase() extrapolates, so six changes can yield slightly more than 6.
      - alert: HawserLeaderFlaps
        expr: >-
          max by (job) (increase(hawser_cluster_leader_changes_total[30m])) >= 7
        labels: {severity: ticket}
        annotations:
          summary: "The leader changed more than 6 times in 30 minutes; check the voters' disks and clocks"
          runbook: RUNBOOK.md#frequent-leader-elections
      - alert: HawserDegraded
        expr: >-
          hawser_node_degraded == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} is degraded and has notified its clients that it cannot deliver messages"
          runbook: RUNBOOK.md#nats-loss
      - alert: HawserNatsLink
        expr: >-
          hawser_fabric_connections_up < hawser_fabric_connections
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} has lost one or more connections to NATS"
          runbook: RUNBOOK.md#nats-loss
      - alert: HawserNodeLinkBroken
        expr: >-
          hawser_fabric_broken_links > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} cannot reach a running node through NATS; hawser doctor names both ends"
          runbook: RUNBOOK.md#the-link-between-two-nodes-is-broken
      - alert: HawserNatsSlow
        expr: >-
          histogram_quantile(0.99, sum by (job, instance, le) (rate(hawser_fabric_canary_seconds_bucket[2m]))) > 0.25
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The p99 round-trip time through NATS on {{ $labels.instance }} is {{ $value | humanizeDuration }}"
          runbook: RUNBOOK.md#nats-loss
      - alert: HawserHistoryDown
        expr: >-
          hawser_fabric_history_classes_usable < hawser_fabric_history_classes
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "A history or state stream is unavailable on {{ $labels.instance }}; publishing to its channels fails and clients cannot recover missed messages"
          runbook: RUNBOOK.md#nats-loss
      - alert: HawserLost
        expr: >-
          increase(hawser_fabric_dropped_total[5m]) + increase(hawser_fabric_publishes_lost_total[5m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} lost {{ $value | humanize }} messages on channels without history"
          runbook: RUNBOOK.md#messages-were-lost
      - alert: HawserHistoryLost
        expr: >-
          increase(hawser_fabric_history_lost_total[15m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "Publications were permanently lost on channels with history; subscribers were notified of the gap"
          runbook: RUNBOOK.md#messages-were-lost
      - alert: HawserHistoryIndex
        expr: >-
          increase(hawser_fabric_history_index_errors_total[5m]) > 0 or increase(hawser_fabric_history_index_skips_total[5m]) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} cannot keep the history index complete; clients of quiet channels may fail to recover"
          runbook: RUNBOOK.md#clients-of-quiet-channels-do-not-recover
      - alert: HawserStateStorage
        expr: >-
          hawser_fabric_state_storage_used_ratio > 0.7
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "A state rule has used {{ $value | humanizePercentage }} of its storage; updates from clients fail at 75%, and updates from backends at 100%"
          runbook: RUNBOOK.md#state-channels-are-full
      - alert: HawserSlowReaders
        expr: >-
          sum by (job, instance) (rate(hawser_actors_closed_total{cause="slow_consumer"}[2m])) > 1
          and sum by (job, instance) (increase(hawser_actors_closed_total{cause="slow_consumer"}[2m]))
          > 0.02 * sum by (job, instance) (hawser_actors_connections)
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} is disconnecting {{ $value | humanize }} slow clients per second"
          runbook: RUNBOOK.md#slow-clients
      - alert: HawserClientsLost
        expr: >-
          hawser_journal_alike_losses > on (job) group_left 0.01 * sum by (job) (hawser_actors_connections)
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} clients lost their connections in the same way within 10 minutes; run hawser why to see what they have in common"
          runbook: RUNBOOK.md#clients-are-lost
      - alert: HawserDisconnectRate
        expr: >-
          avg_over_time(hawser:unplanned_disconnect_rate:ratio5m[7d]) > 0.00003
          and hawser:unplanned_disconnect_rate:ratio5m > 0.00003
        labels: {severity: ticket}
        annotations:
          summary: "Clients are being disconnected, and the mean rate of unplanned disconnects in the last 7 days is above 0.003%"
          runbook: RUNBOOK.md#the-disconnect-rate-is-high
      - alert: HawserAnomaly
        expr: >-
          max by (job, signal) (hawser_cluster_anomaly) == 1
        labels: {severity: ticket}
        annotations:
          summary: "The cluster's traffic is unusual ({{ $labels.signal }}); run hawser doctor for the probable cause"
          runbook: RUNBOOK.md#traffic-is-unusual
      - alert: HawserDefect
        expr: >-
          increase(hawser_actors_dropped_total{reason="panic"}[15m]) > 0 or increase(hawser_actors_closed_total{cause="internal"}[15m]) > 0
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} encountered an internal error; see its log for the stack trace"
          runbook: RUNBOOK.md#a-panic-was-recovered
      - alert: HawserGoroutines
        expr: >-
          hawser_node_excess_goroutines > 1000 + 0.1 * hawser_node_expected_goroutines
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} more goroutines than expected; its log names the functions that started them"
          runbook: RUNBOOK.md#goroutine-leak
      - alert: HawserMemory
        expr: >-
          hawser_node_memory_needed_bytes / (hawser_node_memory_limit_bytes > 0) > 0.85
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} needs {{ $value | humanizePercentage }} of its memory limit"
          runbook: RUNBOOK.md#memory-is-low
      # A single scanner can exceed the limit per address, so those refusals must far outnumber the new connections.
      - alert: HawserRefuses
        expr: >-
          sum by (job, instance, reason) (rate(hawser_edge_refused_total{reason=~"full|accept_rate|overloaded"}[5m])) > 1
          or sum by (job, instance, reason) (rate(hawser_edge_refused_total{reason="per_ip"}[5m]))
          > on (job, instance) group_left clamp_min(9 * sum by (job, instance) (rate(hawser_actors_opened_total[5m])), 1)
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} is rejecting {{ $value | humanize }} connections per second (reason: {{ $labels.reason }})"
          runbook: RUNBOOK.md#clients-are-turned-away
      - alert: HawserAcceptQueue
        expr: >-
          rate(hawser_edge_accept_overflows_total[2m]) > 0
        for: 3m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} is dropping {{ $value | humanize }} connection attempts per second because its accept queue is full"
          runbook: RUNBOOK.md#clients-are-turned-away
      - alert: HawserFiles
        expr: >-
          process_open_fds / process_max_fds > 0.8 and on (job, instance) hawser_cluster_leader
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} is using {{ $value | humanizePercentage }} of its file descriptor limit"
          runbook: RUNBOOK.md#clients-are-turned-away
      - alert: HawserDiskLow
        expr: >-
          hawser_node_disk_free_bytes / hawser_node_disk_size_bytes < 0.1
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "The disk for {{ $labels.setting }} on {{ $labels.instance }} has only {{ $value | humanizePercentage }} free space"
          runbook: RUNBOOK.md#disk-full
      # Free space must be below both thresholds, because 10% is plenty on a large disk and 1 GB is
      # plenty on a small disk. JetStream streams stop accepting writes when 64 MiB remain.
      - alert: HawserDiskFull
        expr: >-
          hawser_node_disk_free_bytes < 1e9 and hawser_node_disk_free_bytes / hawser_node_disk_size_bytes < 0.1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "The disk for {{ $labels.setting }} on {{ $labels.instance }} has only {{ $value | humanize1024 }}B free; history will become unavailable if the disk fills up"
          runbook: RUNBOOK.md#disk-full
      - alert: HawserDiskBroken
        expr: >-
          hawser_node_disk_broken == 1
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "The disk for node.data_dir on {{ $labels.instance }} fails its writes or has stalled"
          runbook: RUNBOOK.md#a-disk-does-not-work
      - alert: HawserDrainStuck
        expr: >-
          hawser_cluster_moves_pending_sessions > 0 and rate(hawser_cluster_moves_total[10m]) == 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} sessions left to move but is making no progress"
          runbook: RUNBOOK.md#a-drain-is-stuck
      - alert: HawserCrashes
        expr: >-
          changes(process_start_time_seconds[15m]) > 2 and on (job, instance) last_over_time(hawser_cluster_leader[15m])
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} restarted more than twice in 15 minutes"
          runbook: RUNBOOK.md#a-node-is-not-responding
      # The node decides when a renewal is overdue, because only it knows the certificate's lifetime.
      - alert: HawserCertificateEnds
        expr: >-
          hawser_node_certificate_expiry_timestamp_seconds - time() and hawser_node_certificate_expires_soon == 1
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "The certificate for {{ $labels.setting }} on {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          runbook: RUNBOOK.md#certificates
      # The file in edge.tls_cert_file is not served once the node has an ACME certificate.
      - alert: HawserCertificateExpired
        expr: >-
          hawser_node_certificate_expiry_timestamp_seconds < time()
          unless (hawser_node_certificate_expiry_timestamp_seconds{setting="edge.tls_cert_file"}
          and ignoring (setting) hawser_edge_acme_expiry_timestamp_seconds > 0)
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "The certificate for {{ $labels.setting }} on {{ $labels.instance }} has expired"
          runbook: RUNBOOK.md#certificates
      - alert: HawserCertificateRenewalFails
        expr: >-
          hawser_node_certificate_renewal_failing == 1
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} cannot renew its node certificate"
          runbook: RUNBOOK.md#certificate-renewal-fails
      - alert: HawserACMEFailing
        expr: >-
          hawser_edge_acme_failing == 1
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} cannot obtain, renew or share its ACME certificate"
          runbook: RUNBOOK.md#an-acme-order-fails
      - alert: HawserACMECertificateEnds
        expr: >-
          hawser_edge_acme_expiry_timestamp_seconds - time() < 3 * 86400
          and hawser_edge_acme_expiry_timestamp_seconds > 0 and hawser_edge_acme_failing == 1
        for: 15m
        labels: {severity: page}
        annotations:
          summary: "The ACME certificate on {{ $labels.instance }} is not being renewed and expires in {{ $value | humanizeDuration }}"
          runbook: RUNBOOK.md#an-acme-order-fails
      - alert: HawserOutboxLag
        expr: >-
          hawser_app_outbox_lag_seconds > 30
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "The oldest row of the PostgreSQL outbox has waited for {{ $value | humanizeDuration }}"
          runbook: RUNBOOK.md#the-postgresql-outbox-lags-or-fails
      - alert: HawserOutboxStopped
        expr: >-
          max by (job) (hawser_app_outbox_enabled) > max by (job) (hawser_app_outbox_active)
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "No node runs the rows of the PostgreSQL outbox"
          runbook: RUNBOOK.md#the-postgresql-outbox-lags-or-fails
      - alert: HawserOutboxRowsFailed
        expr: >-
          hawser_app_outbox_failed_rows > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} rows of the PostgreSQL outbox have been set aside"
          runbook: RUNBOOK.md#the-postgresql-outbox-lags-or-fails
      - alert: HawserOutboxRowsUnverified
        expr: >-
          increase(hawser_app_outbox_unverified_total[1h]) > 0
          or (hawser_app_outbox_unverified_total > 0 unless hawser_app_outbox_unverified_total offset 1h)
        labels: {severity: ticket}
        annotations:
          summary: "Rows of the PostgreSQL outbox may have run twice"
          runbook: RUNBOOK.md#the-postgresql-outbox-lags-or-fails
      - alert: HawserWebhookDown
        expr: >-
          hawser_webhook_receivers_down > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} webhook receivers are not accepting events from {{ $labels.instance }}"
          runbook: RUNBOOK.md#webhooks-are-delayed
      - alert: HawserWebhookFailing
        expr: >-
          hawser_webhook_failing_users > 0
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "Webhook deliveries for {{ $value }} users are failing on {{ $labels.instance }}"
          runbook: RUNBOOK.md#webhooks-are-delayed
      - alert: HawserAccessListFull
        expr: >-
          increase(hawser_node_revocations_overflow_total[1h]) + increase(hawser_node_blocks_rejected_total[1h]) + increase(hawser_node_list_save_errors_total[1h]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "A list of blocks, revocations or kicks on {{ $labels.instance }} is full or cannot be saved"
          runbook: RUNBOOK.md#an-access-list-is-full
      - alert: HawserWebhookGivenUp
        expr: >-
          increase(hawser_webhook_dead_total[1h]) + increase(hawser_webhook_lost_total[1h]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} permanently failed to deliver {{ $value | humanize }} webhook events"
          runbook: RUNBOOK.md#webhooks-are-delayed
      - alert: HawserHooksFail
        expr: >-
          sum by (job, instance) (rate(hawser_hooks_failed_total[5m])) / sum by (job, instance) (rate(hawser_hooks_asked_total[5m])) > 0.05
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "{{ $value | humanizePercentage }} of hook requests from {{ $labels.instance }} are not receiving a valid response"
          runbook: RUNBOOK.md#hooks-are-failing
      - alert: HawserAPICallsFail
        expr: >-
          sum by (job, instance) (rate(hawser_app_call_errors_total{code=~"401|403|500|503|504"}[2m])) + sum by (job, instance) (rate(hawser_app_item_errors_total{code=~"403|500|503|504"}[2m])) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Application API calls or batch items are failing on {{ $labels.instance }} at a rate of {{ $value | humanize }} per second"
          runbook: RUNBOOK.md#api-calls-fail
      - alert: HawserTenantAtLimit
        expr: >-
          sum by (job, tenant, limit) (rate(hawser_tenant_refused_total[2m])) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Tenant {{ $labels.tenant }} has reached its {{ $labels.limit }} limit and is refused {{ $value | humanize }} times per second"
          runbook: RUNBOOK.md#a-tenant-is-at-its-limit
      - alert: HawserRegionLinkDown
        expr: >-
          hawser_region_link_up == 0
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} cannot reach any node of region {{ $labels.region }}"
          runbook: RUNBOOK.md#a-region-link-is-down
      - alert: HawserRegionLinkOverloaded
        expr: >-
          rate(hawser_region_refused_total[2m]) + rate(hawser_region_dropped_total[2m]) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The link between {{ $labels.instance }} and region {{ $labels.region }} refuses or drops {{ $value | humanize }} messages per second"
          runbook: RUNBOOK.md#a-region-link-is-down
      - alert: HawserHomeUnavailable
        expr: >-
          hawser_region_home_up == 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} cannot use the shared channels whose home is region {{ $labels.region }}"
          runbook: RUNBOOK.md#shared-channels-are-unavailable
      - alert: HawserHomeDisputed
        expr: >-
          hawser_region_home_disputed_rules > 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} does not serve some shared channels because their home has moved or is in dispute"
          runbook: RUNBOOK.md#shared-channels-are-unavailable
      - alert: HawserSettingsDiffer
        expr: >-
          max by (job, node, setting) (hawser_cluster_setting_differs) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "The setting {{ $labels.setting }} on node {{ $labels.node }} differs from that of other nodes"
          runbook: RUNBOOK.md#nodes-have-different-settings
      - alert: HawserRestartPending
        expr: >-
          hawser_node_setting_pending_restart > 0
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} must be restarted to apply the setting {{ $labels.setting }}"
          runbook: RUNBOOK.md#nodes-have-different-settings
      - alert: HawserClock
        expr: >-
          abs(hawser_node_clock_offset_seconds) > 5
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The clock on {{ $labels.instance }} differs from the cluster's median by {{ $value | humanizeDuration }}"
          runbook: RUNBOOK.md#a-clock-is-wrong
      - alert: HawserRelease
        expr: >-
          hawser_cluster_release_jitter_nodes > 0
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "The release running on {{ $value }} nodes increases the jitter of client round-trip times"
          runbook: RUNBOOK.md#a-release-causes-jitter
