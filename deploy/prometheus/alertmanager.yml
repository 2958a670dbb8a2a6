# Alertmanager inhibition rules for hawser. A single failure can trigger several alerts, and
# these rules suppress the consequences, as "hawser doctor" folds them under their cause. Copy
# them into your own alertmanager.yml. The label "job" keeps one cluster's alerts from
# suppressing those of another.
inhibit_rules:
  # A failed node, a full or broken disk, a broken link or a loss of NATS also triggers these alerts on the same node.
  - source_matchers: [alertname =~ "HawserDown|HawserNatsLink|HawserDiskFull|HawserDiskBroken|HawserNodeLinkBroken"]
    target_matchers: [alertname =~ "HawserNotReady|HawserDegraded|HawserHistoryDown|HawserNatsSlow|HawserUnhealthy|HawserRingBehind"]
    equal: [job, instance]
  - source_matchers: [alertname = "HawserCoreNodeDown"]
    target_matchers: [alertname = "HawserDown"]
    equal: [job, instance]
  # The fault of any node can trigger these alerts anywhere.
  - source_matchers: [alertname =~ "HawserDown|HawserCoreNodeDown|HawserDiskFull|HawserDiskBroken|HawserNodeLinkBroken"]
    target_matchers: [alertname =~ "HawserEvicted|HawserVoterMissing|HawserNoSpare|HawserZoneAtRisk|HawserUnhealthy|HawserClientsLost|HawserAnomaly"]
    equal: [job]
  # All nodes depend on the core nodes.
  - source_matchers: [alertname = "HawserCoreNodeDown"]
    target_matchers: [alertname =~ "HawserNoLeader|HawserNotReady|HawserDegraded|HawserNatsLink|HawserHistoryDown|HawserAPICallsFail"]
    equal: [job]
  # Without a leader, the cluster cannot evict nodes or update the placement ring.
  - source_matchers: [alertname = "HawserNoLeader"]
    target_matchers: [alertname =~ "HawserVoterMissing|HawserNoSpare|HawserZoneAtRisk|HawserRingBehind|HawserEvictionsBlocked"]
    equal: [job]
