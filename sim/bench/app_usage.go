package bench

import (
	"context"
	"time"

	"hawser/sim/bench/server"
)

// memorySamples is the number of times that the servers' memory is read during a phase.
const memorySamples = 20

// appUsage is a reading of all servers.
type appUsage struct {
	server.Usage
	memory int64 // see server.ReadResident
}

// appLoad is the mean usage of all servers over a period.
type appLoad struct {
	cpuPercent  float64 // of one core
	rss, memory float64 // bytes
}

// meters returns a meter for every server process, including Redis.
func (a *appRun) meters() server.Meters { return procMeters(a.processes()) }

func (a *appRun) readUsage(ctx context.Context) (u appUsage, err error) {
	var pids []int
	for _, n := range a.processes() {
		pids = append(pids, n.Process().Pid())
	}
	if u.Usage, err = a.meters().Read(ctx); err == nil {
		u.memory, err = server.ReadResident(pids...)
	}
	return u, err
}

// observe measures the servers for the given duration.
func (a *appRun) observe(ctx context.Context, d time.Duration) (load appLoad, err error) {
	before, err := a.meters().Read(ctx)
	if err != nil {
		return load, err
	}
	began := time.Now()
	for i := range time.Duration(memorySamples) {
		if err := pause(ctx, (i+1)*d/memorySamples-time.Since(began)); err != nil {
			return load, err
		}
		took := time.Since(began)
		u, err := a.readUsage(ctx)
		if err != nil {
			return load, err
		}
		load.cpuPercent = 100 * cpuUse{u.CPU - before.CPU, took}.cpus()
		load.rss += float64(u.RSS) / memorySamples
		load.memory += float64(u.memory) / memorySamples
	}
	return load, nil
}

// addLoad adds the usage of the servers while all clients are connected.
func (a *appRun) addLoad(r *Run, load appLoad) {
	r.add("memory_megabytes", load.memory/1e6)
	r.add("memory_bytes_per_connection", (load.memory-float64(a.empty.memory))/float64(a.options.conns))
	r.add("server_cpu_percent", load.cpuPercent)
}
