# Alertmanager inhibition rules for hawser. A single failure can trigger several alerts, and
# these rules suppress the secondary alerts. Copy them into your own alertmanager.yml.
inhibit_rules:
  # A node that is down, disconnected from NATS or out of disk space also triggers these alerts.
  - source_matchers: [alertname =~ "HawserDown|HawserNatsLink|HawserDiskFull"]
    target_matchers: [alertname =~ "HawserNotReady|HawserDegraded|HawserHistoryDown|HawserNatsSlow|HawserUnhealthy"]
    equal: [instance]
  # Without a leader, the cluster cannot evict nodes or update the placement ring. If you monitor
  # several clusters, add the label that distinguishes them, such as equal: [cluster].
  - source_matchers: [alertname = "HawserNoLeader"]
    target_matchers: [alertname =~ "HawserVoterMissing|HawserNoSpare|HawserZoneAtRisk|HawserRingBehind|HawserEvictionsBlocked"]
