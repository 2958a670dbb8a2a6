package bench

import (
	"fmt"
	"os"
	"strings"
	"time"

	"hawser/cluster/ring"
	"hawser/sim/testbed"
)

// cpuTimes is the CPU time of each kind of child process.
type cpuTimes struct{ coreNodes, clientNodes, workers time.Duration }

// phaseMeter measures the CPU use between two calls of takeUsage. The zero value is ready to use.
type phaseMeter struct {
	began      time.Time
	busy, idle time.Duration                      // of the machine, when the phase began
	latest     map[*testbed.Process]time.Duration // the last reading of each process
	used       cpuTimes                           // since the phase began
}

// growthOf returns the CPU time that a process has used since its last reading. It returns 0 after its exit.
func (m *phaseMeter) growthOf(p *testbed.Process) time.Duration {
	total, err := testbed.CPUTime(p.Pid())
	if err != nil || !p.Running() {
		return 0
	}
	if m.latest == nil {
		m.latest = make(map[*testbed.Process]time.Duration)
	}
	growth := total - m.latest[p]
	m.latest[p] = total
	return growth
}

// sampleUsage adds the CPU time of all child processes to the current phase. Call it before killing a node.
func (s *scaleRun) sampleUsage() {
	m := &s.usage
	for i, n := range s.cluster.Nodes() {
		if i < ring.DefaultCoreSize {
			m.used.coreNodes += m.growthOf(n.Process())
		} else {
			m.used.clientNodes += m.growthOf(n.Process())
		}
	}
	for _, w := range s.workers {
		m.used.workers += m.growthOf(w.process)
	}
}

// takeUsage returns the duration and the mean CPU use since the previous call, in percent of one CPU.
func (s *scaleRun) takeUsage() ([]Value, error) {
	s.sampleUsage()
	text, err := os.ReadFile("/proc/stat")
	if err != nil {
		return nil, err
	}
	busy, idle, err := parseMachineTimes(string(text))
	if err != nil {
		return nil, err
	}
	m := &s.usage
	used, took := m.used, time.Since(m.began)
	others := max(0, busy-m.busy-used.coreNodes-used.clientNodes-used.workers) // the kernel only samples the total
	percent := func(d time.Duration) float64 { return 100 * d.Seconds() / took.Seconds() }
	values := []Value{
		{"step_seconds", took.Seconds()},
		{"core_nodes_cpu_percent", percent(used.coreNodes)},
		{"client_nodes_cpu_percent", percent(used.clientNodes)},
		{"workers_cpu_percent", percent(used.workers)},
		{"other_cpu_percent", percent(others)},
		{"idle_cpu_percent", percent(idle - m.idle)},
	}
	m.began, m.busy, m.idle, m.used = time.Now(), busy, idle, cpuTimes{}
	return values, nil
}

// parseMachineTimes returns the busy and the idle time of all CPUs from the text of /proc/stat. See proc_stat(5).
func parseMachineTimes(text string) (busy, idle time.Duration, err error) {
	const tick = 10 * time.Millisecond // USER_HZ is 100 on all architectures that Go supports
	var user, nice, system, unused, ioWait, irq, softIRQ, stolen int64
	_, err = fmt.Sscan(strings.TrimPrefix(text, "cpu "), &user, &nice, &system, &unused, &ioWait, &irq, &softIRQ, &stolen)
	if err != nil {
		return 0, 0, fmt.Errorf("read /proc/stat: %w", err)
	}
	return time.Duration(user+nice+system+irq+softIRQ+stolen) * tick, time.Duration(unused+ioWait) * tick, nil
}
