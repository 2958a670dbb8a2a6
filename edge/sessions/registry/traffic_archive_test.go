package registry

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"hawser/edge/observe/traffic"
	clusterv1 "hawser/proto/cluster/v1"
)

func TestTrafficArchive(t *testing.T) {
	const start = 1_800_000_000
	a := newTrafficArchive(traffic.Fine)
	// Each node has had ten connections in every step.
	collect := func(second int64, asked int, nodes ...string) string {
		answers := map[string]*clusterv1.TrafficAnswer{}
		for _, node := range nodes {
			answers[node] = new(clusterv1.TrafficAnswer)
			for began := int64(start); began <= start+second; began += 5 {
				answers[node].Steps = append(answers[node].Steps, &clusterv1.TrafficStep{Began: began, Connections: 10})
			}
		}
		a.add(answers, asked, time.Unix(start+second, 0))
		text := ""
		for _, s := range a.stepsAfter(0) {
			text += fmt.Sprintf("%d/%v ", s.Connections, s.Partial)
		}
		return text
	}
	expect := func(when, got, want string) {
		t.Helper()
		if got != want {
			t.Errorf("%s: got %q, want %q", when, got, want)
		}
	}
	expect("at first", collect(6, 3, "n1", "n2", "n3"), "30/false ")
	expect("n2 is late and n3 is dead", collect(11, 3, "n1"), "30/false 10/true ")
	expect("n3 is evicted", collect(16, 2, "n1", "n2"), "30/false 20/true 20/false ")

	var sent archiveState
	data, err := json.Marshal(a.export())
	if err != nil || json.Unmarshal(data, &sent) != nil {
		t.Fatalf("cannot send the archive %s: %v", data, err)
	}
	a = newTrafficArchive(traffic.Fine)
	a.adopt(sent)
	expect("on a new voter", collect(16, 2, "n1", "n2"), "30/false 20/true 20/false ")

	collect(3600, 1, "n1")
	if s := a.export(); len(s.Steps) > 180 || len(s.Newest) != 1 {
		t.Errorf("after an hour: got %d steps and the nodes %v, want 15 minutes and n1", len(s.Steps), s.Newest)
	}
}
