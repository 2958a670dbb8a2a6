//go:build slow

package alarms

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"hawser/proto/support/ticks"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

const (
	// defaultDuration is the time in ordinary surroundings, half of it before the deploy and half after it. Each half
	// includes the leader's search for lost connections, which runs once a minute.
	defaultDuration = "130s"
	checkInterval   = 10 * time.Second
	// settleTime exceeds the window of every rate in the alert rules.
	settleTime = 6 * time.Minute
	// backlog is the limit of the accept queues after the deploy.
	backlog = 512
)

// site is a cluster and the tools that watch it.
type site struct {
	t          *testing.T
	v          *harness.Machines
	second     *harness.Process
	prometheus *prometheus
}

// TestAlarmsMeanFaults runs a healthy cluster in ordinary surroundings, and then gives it two real faults.
func TestAlarmsMeanFaults(t *testing.T) {
	duration, err := time.ParseDuration(cmp.Or(os.Getenv("HAWSER_TEST_ALARMS_FOR"), defaultDuration))
	if err != nil {
		t.Fatalf("HAWSER_TEST_ALARMS_FOR: %v", err)
	}
	s := startSite(t)
	stopVisitors := startVisitors(t, s.v, s.second)
	s.watch(duration / 2)
	s.checkSurroundings()
	s.deploy()
	s.watch(duration / 2)
	stopVisitors()

	s.overflowAcceptQueue()
	s.loseLeader()
}

func startSite(t *testing.T) *site {
	needPrometheus(t)
	s := &site{t: t}
	s.v = harness.StartMachines(t,
		"HAWSER_NODE_DRAIN_TIMEOUT=5s",
		"HAWSER_APPLICATIONS_LISTEN=:8060",
		fmt.Sprintf("HAWSER_APPLICATIONS_KEYS=shop:demo:publish:%x", sha256.Sum256([]byte(apiKey))),
		"HAWSER_CENTRIFUGO_TENANT=demo",
		`HAWSER_PUSHER_APPS=[{id: demo, key: key, secret: `+harness.Secret+`-of-pusher}]`,
	)
	for n := 1; n <= 3; n++ {
		s.raisePriority(n)
	}
	s.second = harness.Start(t, harness.Setup{Config: harness.ClusterConfig})
	s.prometheus = startPrometheus(t, s.v, s.second)
	s.awaitHealthy()
	return s
}

// raisePriority protects a node from the other work of a busy machine, because a starved node is not healthy.
func (s *site) raisePriority(n int) {
	if err := syscall.Setpriority(syscall.PRIO_PGRP, s.v.PID(n), -10); err != nil {
		s.t.Logf("node-%d keeps its priority: %v", n, err)
	}
}

// watch fails the test for any alarm in the given time. An alert that needs longer to fire is pending by then, so
// watch continues until no alert is pending.
func (s *site) watch(duration time.Duration) {
	t := s.t
	var known [3]int
	for i := range known {
		known[i] = len(s.v.Log(i + 1).Warnings())
	}
	knownOfSecond := len(s.second.Log.Warnings())
	for began := time.Now(); ticks.Sleep(t.Context(), checkInterval); {
		if out, err := s.v.Try("hawser", "doctor"); err != nil {
			t.Fatalf("doctor: %v\n%s", err, out)
		}
		if out, stderr, code := harness.Run(t, nil, "doctor", "--admin", "http://"+s.second.Admin); code != 0 {
			t.Fatalf("doctor of the second cluster: exit code %d\n%s%s", code, out, stderr)
		}
		if fired := s.prometheus.query(`last_over_time(ALERTS{alertstate="firing"}[1d])`); len(fired) > 0 {
			t.Fatalf("alerts have fired: %v", fired)
		}
		pending, lasted := s.prometheus.query("ALERTS"), time.Since(began)
		if lasted >= duration && len(pending) == 0 {
			break
		}
		if lasted >= duration+settleTime {
			t.Fatalf("alerts stay pending: %v", pending)
		}
	}
	for i := range known {
		s.checkWarnings(s.v.Log(i + 1).Warnings()[known[i]:])
	}
	s.checkWarnings(s.second.Log.Warnings()[knownOfSecond:])
	t.Logf("alerts that have been pending: %v",
		s.prometheus.query(`count by (alertname) (last_over_time(ALERTS{alertname=~"Hawser.*"}[1d]))`))
}

// checkWarnings is stricter than counting repeats, because a node repeats most warnings only once an hour.
func (s *site) checkWarnings(lines []string) {
	if len(lines) > 0 {
		s.t.Errorf("a healthy node has logged warnings:\n%s", strings.Join(lines, "\n"))
	}
}

// checkSurroundings verifies that the visitors have had their effect on every node.
func (s *site) checkSurroundings() {
	for _, series := range []string{
		`hawser_actors_deliveries_total`,
		`hawser_actors_closed_total{cause="peer_lost"}`,
		`hawser_actors_closed_total{cause=~"pong_timeout|connect_timeout"}`,
		`hawser_auth_verifications_total{reason="expired"}`,
		`hawser_edge_refused_total{reason="bad_request"}`,
		`hawser_edge_refused_total{reason="not_websocket"}`,
		`hawser_edge_refused_total{reason="origin"}`,
	} {
		expr := fmt.Sprintf(`sum by (job, instance) (%s) > 0 and on (job) up{job=%q}`, series, mainJob)
		if got := s.prometheus.query(expr); len(got) != 3 {
			s.t.Errorf("%s has increased only on %v", series, got)
		}
	}
}

// deploy restarts the nodes in turn with the leader last, and then upgrades the new leader in place.
func (s *site) deploy() {
	leader := s.v.Leader()
	for i := range 3 {
		n := (leader+i)%3 + 1
		node := strconv.Itoa(n)
		s.v.Run("exec", node, "sh", "-c", fmt.Sprintf("echo %d >/proc/sys/net/core/somaxconn", backlog))
		s.v.Run("stop", node)
		s.v.Run("start", node)
		s.awaitHealthy()
		s.raisePriority(n)
	}
	s.v.Run("hawser", "node", "upgrade", fmt.Sprintf("node-%d", s.v.Leader()))
	s.awaitHealthy()
}

// awaitHealthy waits until doctor has no finding. Even before that, it must not blame the clients.
func (s *site) awaitHealthy() {
	for began := time.Now(); ; ticks.Sleep(s.t.Context(), 2*time.Second) {
		out, err := s.v.Try("hawser", "doctor")
		if err == nil {
			return
		}
		blamesClients := slices.ContainsFunc(strings.Split(out, "\n"), func(line string) bool {
			return strings.Contains(line, "#clients-are-") && !strings.Contains(line, "unsure: ")
		})
		if blamesClients || time.Since(began) > settleTime {
			s.t.Fatalf("doctor: %v\n%s", err, out)
		}
	}
}

// overflowAcceptQueue pauses a node and connects until its kernel drops an attempt.
func (s *site) overflowAcceptQueue() {
	t, pid := s.t, s.v.PID(1)
	if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	for range 2 * backlog {
		conn, err := s.v.Dial(t.Context(), 0, s.v.Subnet+".1:8080")
		if err != nil {
			break
		}
		defer conn.Close()
	}
	if err := syscall.Kill(pid, syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "doctor reports the overflow", func() bool {
		out, err := s.v.Try("hawser", "doctor", "-o", "json")
		return err != nil && strings.Contains(out, "the accept queue was full")
	})
	s.awaitAlert("HawserAcceptQueue")
}

func (s *site) loseLeader() {
	s.v.Run("kill", "1")
	s.v.Run("kill", "2")
	s.awaitAlert("HawserNoLeader")
	s.awaitAlert("HawserDown")
	s.v.Run("kill", "3") // a node without a quorum is slow to stop
}

// awaitAlert waits until an alert is pending or firing for the main cluster, and only for that one.
func (s *site) awaitAlert(name string) {
	testkit.Within(s.t, 2*testkit.Patience, name+" is raised for one cluster", func() bool {
		jobs := s.prometheus.query(fmt.Sprintf(`count by (job) (ALERTS{alertname=%q})`, name))
		return len(jobs) == 1 && jobs[0]["job"] == mainJob
	})
}
