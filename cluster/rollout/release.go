package rollout

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"slices"
	"strings"

	"hawser/cluster/ring"
)

// A node exports its metrics to every caller, even if it serves no admin API. A build without a Git tag may
// report no usable version there, so the release is inferred from the names of the metrics.
const (
	metricsPath = "/metrics"
	// Every release exports commonMetric. Release 0.7.0 added newerMetric to the same collector.
	commonMetric, newerMetric = "hawser_fabric_foreign_total", "hawser_fabric_replica_repairs_total"
	// maxMetricsBytes is far more than the metrics that precede these two in a response.
	maxMetricsBytes = 16 << 20
)

// IsOutdated reports whether the node at an admin URL runs a release that cannot share a cluster with this one.
// It returns false if the node does not respond.
func IsOutdated(ctx context.Context, web *http.Client, adminURL string) bool {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimSuffix(adminURL, "/")+metricsPath, nil)
	if err != nil {
		return false
	}
	response, err := web.Do(request)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	metrics, err := io.ReadAll(io.LimitReader(response.Body, maxMetricsBytes))
	return err == nil && bytes.Contains(metrics, []byte(commonMetric)) && !bytes.Contains(metrics, []byte(newerMetric))
}

// checkReleases returns an error if one of the peers runs an outdated release.
func checkReleases(ctx context.Context, web *http.Client, peers []Peer) error {
	isOutdated := askAll(peers, func(p Peer) bool {
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		return IsOutdated(ctx, web, p.AdminURL)
	})
	if i := slices.Index(isOutdated, true); i >= 0 {
		return ring.OutdatedError(peers[i].ID)
	}
	return nil
}
