package rollout

import (
	"context"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"hawser/cluster/ring"
)

const (
	// A node exports its metrics to every caller, even if it serves no admin API.
	metricsPath = "/metrics"
	// maxMetricsBytes is far more than the metrics that precede the version in a response.
	maxMetricsBytes = 16 << 20
)

// versionLabel finds the version in the metrics of every release.
var versionLabel = regexp.MustCompile(`(?m)^hawser_node_info\{.*\bversion="([^"]*)"`)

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
	match := versionLabel.FindSubmatch(metrics)
	if err != nil || match == nil {
		return false
	}
	version := string(match[1])
	return !strings.HasPrefix(version, "v") || ring.IsOutdatedVersion(version) // the oldest releases may have no number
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
