package soak

import (
	"context"
	"fmt"
	"io"
	"math"
	"time"

	"hawser/cluster/admin/api"
	"hawser/sim/testbed"
)

// tolerance is the fraction by which the cluster's figures may differ from the clients'.
const tolerance = 0.1

// A reading holds the cluster's own figures for the last day. They are nil if its release has none or it did not respond.
type reading struct {
	figures *api.DisconnectPeriod
	at      time.Time
}

func (r *run) readReported(ctx context.Context) reading {
	ctx, cancel := context.WithTimeout(ctx, scrapeInterval)
	defer cancel()
	d, err := testbed.Admin(r.regions[0].Nodes()...).Disconnects(ctx)
	if err != nil {
		r.progress("the cluster does not report its disconnects: %v", err)
		return reading{}
	}
	return reading{&d.Day, time.Now()}
}

// connected returns the sum of the times for which connections were open, in seconds.
func (r reading) connected() float64 {
	return r.figures.MeanConnections * r.at.Sub(r.figures.Since).Seconds()
}

// since returns the figures of r with a rate that omits the time before an earlier reading. The cluster's period
// includes the time in which the clients were connecting, but that of the clients does not.
func (r reading) since(before reading) *api.DisconnectPeriod {
	if r.figures == nil || before.figures == nil || !r.figures.Since.Before(before.at) {
		return r.figures
	}
	figures := *r.figures
	figures.RatePercent = rate(figures.Count-before.figures.Count, r.connected()-before.connected())
	return &figures
}

// comparison is one figure according to the clients and to the cluster.
type comparison struct {
	name             string
	clients, cluster float64
}

func (r *Result) comparisons() []comparison {
	ms := func(d time.Duration) float64 { return float64(d.Milliseconds()) }
	return []comparison{
		{"disconnect rate (%)", r.Rate, r.Reported.RatePercent},
		{"time to resume, p50 (ms)", ms(r.ResumeP50), r.Reported.ReconnectP50MS},
		{"time to resume, p99 (ms)", ms(r.ResumeP99), r.Reported.ReconnectP99MS},
	}
}

func (c comparison) agrees() bool { return math.Abs(c.cluster-c.clients) <= tolerance*c.clients }

func (r *Result) writeAgreement(w io.Writer) {
	if r.Reported == nil {
		return
	}
	fmt.Fprintln(w, "\nFIGURE\tCLIENTS\tCLUSTER\tWITHIN A TENTH")
	for _, c := range r.comparisons() {
		verdict := "no"
		if c.agrees() {
			verdict = "yes"
		}
		fmt.Fprintf(w, "%s\t%.4g\t%.4g\t%s\n", c.name, c.clients, c.cluster, verdict)
	}
}
