package operate

import (
	"strings"
	"testing"
)

func TestReadsAvoidNodeWithoutLeader(t *testing.T) {
	minority, majority := hawser.Cluster(t, nil), hawser.Cluster(t, nil)
	minority.SetLeader("")
	both := "--admin=" + minority.URLs[0] + "," + majority.URLs[0]
	if r := majority.Run("doctor", both); r.Stdout == "" || strings.Contains(r.Stdout, "lost-quorum") {
		t.Errorf("doctor: got %+v, want the view of the majority", r)
	}
	if r := majority.Run("cluster", "status", both); !strings.Contains(r.Stdout, "n1, leader") || r.Stderr != "" {
		t.Errorf("cluster status: got %+v, want the view of the leader", r)
	}
	if r := majority.Run("node", "ls", "--admin="+minority.URLs[1], "--timeout=1m"); r.Code != 0 || !strings.Contains(r.Stderr, "the state of n2") {
		t.Errorf("node ls: got %+v, want a warning that names n2", r)
	}
}
