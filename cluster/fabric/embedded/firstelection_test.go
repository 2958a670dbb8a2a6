package embedded

import (
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
)

func TestIsFirstGroup(t *testing.T) {
	created := time.Now()
	for name, c := range map[string]struct {
		jetStream, group time.Duration // start times, relative to the stream's creation
		cluster          server.ClusterInfo
		want             bool
	}{
		"a new stream":           {-time.Hour, time.Second, server.ClusterInfo{}, true},
		"a restarted server":     {time.Second, 2 * time.Second, server.ClusterInfo{}, false},
		"a group that was reset": {-time.Hour, time.Minute, server.ClusterInfo{}, false},
		"an added replica": {-time.Hour, time.Second,
			server.ClusterInfo{Desired: new(server.DesiredClusterInfo)}, false},
	} {
		s := server.StreamDetail{Created: created, Cluster: &c.cluster}
		if got := isFirstGroup(s, created.Add(c.jetStream), created.Add(c.group)); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
