package bench

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"hawser/proto/latency"
	"hawser/sim/bench/server"
)

// apiKey is the API key that the benchmark uses with both hawser and Centrifugo.
const apiKey = "bench"

// apiBatch is the number of publications in each request when the benchmark uses the batch
// API.
const apiBatch = 100

// apiOptions holds the flags of `hawser bench api`.
type apiOptions struct {
	options
	centrifugo string // path of the Centrifugo binary; if empty, Centrifugo is not measured
}

func newAPICommand(o *options, launch server.Launcher) *cobra.Command {
	a := apiOptions{}
	cmd := &cobra.Command{
		Use:   "api",
		Short: "Measure publishing through the HTTP API",
		Long: "Start a node and publish over --conns persistent HTTP connections, each with one request in flight.\n" +
			"The benchmark runs twice: with one publication per request, and with " + fmt.Sprint(apiBatch) + ".\n\nWith --centrifugo, it also measures Centrifugo's\n" +
			"HTTP API, using NATS as the broker. To install Centrifugo:\n\n  " + centrifugoBuild,
		Args:    cobra.NoArgs,
		PreRunE: func(*cobra.Command, []string) error { return o.validate() },
		RunE: func(cmd *cobra.Command, _ []string) error {
			a.options = *o
			return runAPI(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr(), a, launch)
		},
	}
	cmd.Flags().StringVar(&a.centrifugo, "centrifugo", "", "path of a Centrifugo binary to compare with")
	o.tls.addFlags(cmd)
	return cmd
}

// apiTarget is a server whose HTTP API is being measured.
type apiTarget struct {
	name    string
	address string // host:port of the API
	path    string // URL path for publishing a single message
	batch   string // URL path for publishing a batch of messages
	header  string // header line that carries the API key
	meters  []server.Meter
	tls     *tls.Config // nil without TLS
	close   func()
}

// runAPI measures the HTTP API of hawser and, if --centrifugo is set, that of Centrifugo.
func runAPI(ctx context.Context, out, progress io.Writer, o apiOptions, launch server.Launcher) error {
	ctx, stop := withInterrupt(ctx)
	defer stop()
	remove, err := o.tls.createCertificate()
	if err != nil {
		return err
	}
	defer remove()
	secure, err := o.tls.clientConfig(&url.URL{Scheme: o.tls.scheme(), Host: "127.0.0.1"})
	if err != nil {
		return err
	}
	report := newReport(o.options)
	openers := []func(context.Context, server.Launcher, apiOptions) (*apiTarget, error){openHawserAPI}
	if o.centrifugo != "" {
		openers = append(openers, openCentrifugoAPI)
		report.addNote("centrifugo: CPU includes its NATS server, which is embedded in an otherwise idle hawser node")
	}
	for _, open := range openers {
		t, err := open(ctx, launch, o)
		if err != nil {
			return err
		}
		t.tls = secure
		for _, publications := range []int{1, apiBatch} {
			fmt.Fprintf(progress, "api: %s: batch size %d\n", t.name, publications)
			run, err := t.measure(ctx, o, publications)
			if err != nil {
				t.close()
				return fmt.Errorf("%s: %w", t.name, err)
			}
			report.Runs = append(report.Runs, run)
		}
		t.close()
	}
	report.computeRatios()
	return report.write(out, o.format)
}

func openHawserAPI(ctx context.Context, launch server.Launcher, o apiOptions) (*apiTarget, error) {
	at, err := freeAddresses(1)
	if err != nil {
		return nil, err
	}
	sum := sha256.Sum256([]byte(apiKey))
	c, err := server.StartHawser(ctx, launch, "--applications.listen="+at[0], "--applications.keys=bench:demo:publish:"+hex.EncodeToString(sum[:]),
		"--applications.tls_cert_file="+o.tls.certFile, "--applications.tls_key_file="+o.tls.keyFile)
	if err != nil {
		return nil, err
	}
	return &apiTarget{name: "hawser", address: at[0], path: "/v1/publish", batch: "/v1/batch", header: "Authorization: Bearer " + apiKey,
		meters: []server.Meter{server.NewMeter("http://"+c.Addrs.Admin, 0)}, close: c.Stop}, nil
}

// openCentrifugoAPI starts one Centrifugo server. It also starts a hawser node, whose only
// purpose is to provide an embedded NATS server as Centrifugo's broker.
func openCentrifugoAPI(ctx context.Context, launch server.Launcher, o apiOptions) (*apiTarget, error) {
	broker, err := server.StartHawser(ctx, launch)
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "hawser-bench-")
	at, err2 := freeAddresses(2)
	if err := errors.Join(err, err2); err != nil {
		broker.Stop()
		return nil, fmt.Errorf("bench: %w", err)
	}
	file := filepath.Join(dir, "centrifugo.json")
	m := centrifugoNode("centrifugo", o.centrifugo, file, at[1])
	t := &apiTarget{name: m.ID, address: at[0], path: "/api/publish", batch: "/api/batch", header: "X-API-Key: " + apiKey,
		meters: []server.Meter{server.NewMeter("http://"+broker.Addrs.Admin, 0), meterOf(m)},
		close: func() {
			m.Kill()
			broker.Stop()
			_ = os.RemoveAll(dir)
		}}
	err = writeCentrifugoConfig(file, centrifugoNATSConfig(o.tls.centrifugoListeners(at[0], at[1]), broker.Addrs.NATS))
	if err == nil {
		err = m.Start()
	}
	if err == nil {
		err = m.Await(ctx, nil)
	}
	if err != nil {
		t.close()
		return nil, err
	}
	return t, nil
}

// encodeRequest returns an encoded HTTP request with the given number of publications.
func (t *apiTarget) encodeRequest(publications, payload int) []byte {
	type object map[string]any
	one := object{"channel": "bench.api", "data": strings.Repeat("x", max(payload-2, 0))}
	body, path := one, t.path
	if publications > 1 {
		commands := make([]object, publications)
		for i := range commands {
			commands[i] = object{"publish": one}
		}
		body, path = object{"commands": commands}, t.batch
	}
	text, _ := json.Marshal(body) // marshaling strings cannot fail
	return fmt.Appendf(nil, "POST %s HTTP/1.1\r\nHost: %s\r\n%s\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s",
		path, t.address, t.header, len(text), text)
}

// measure publishes over all HTTP connections for --duration, with the given number of
// publications in each request.
func (t *apiTarget) measure(ctx context.Context, o apiOptions, publications int) (Run, error) {
	run := Run{Target: t.name, Scenario: "api", Case: fmt.Sprint(publications), Conns: o.conns}
	request := t.encodeRequest(publications, o.payload)
	if err := t.post(ctx, request, time.Now(), new(latency.Histogram)); err != nil { // send one request first, to fail early if the server rejects it
		return run, err
	}
	before, err := t.cpuTime(ctx)
	if err != nil {
		return run, err
	}
	began := time.Now()
	var posting sync.WaitGroup
	times, errs := make([]latency.Histogram, o.conns), make([]error, o.conns)
	for i := range o.conns {
		posting.Go(func() {
			errs[i] = t.post(ctx, request, began.Add(o.duration), &times[i])
		})
	}
	posting.Wait()
	took := time.Since(began)
	after, err := t.cpuTime(ctx)
	if err := errors.Join(append(errs, err)...); err != nil {
		return run, err
	}
	var all latency.Histogram
	for i := range times {
		all.Merge(&times[i])
	}
	n := float64(all.Total()) * float64(publications)
	run.add("publications_per_second", n/took.Seconds())
	run.add("server_cpu_us_per_publication", float64((after-before).Microseconds())/n)
	run.addLatency("request", &all)
	return run, nil
}

func (t *apiTarget) cpuTime(ctx context.Context) (sum time.Duration, err error) {
	for _, m := range t.meters {
		u, err := m.Read(ctx)
		if err != nil {
			return 0, err
		}
		sum += u.CPU
	}
	return sum, nil
}

// post sends the same request repeatedly on one connection until the end time, and always
// at least once. It avoids http.Client in order to leave more CPU time for a server on the
// same machine.
func (t *apiTarget) post(ctx context.Context, request []byte, end time.Time, times *latency.Histogram) error {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", t.address)
	if err != nil {
		return fmt.Errorf("bench: %w", err)
	}
	if t.tls != nil {
		conn = tls.Client(conn, t.tls)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	answers := bufio.NewReader(conn)
	for {
		began := time.Now()
		if _, err := conn.Write(request); err != nil {
			return fmt.Errorf("bench: %w", err)
		}
		answer, err := http.ReadResponse(answers, nil)
		if err != nil {
			return fmt.Errorf("bench: %w", err)
		}
		body, err := io.ReadAll(answer.Body)
		if err != nil || answer.StatusCode != http.StatusOK || bytes.Contains(body, []byte(`"error":`)) {
			return fmt.Errorf("bench: server responded with %s %.200s: %w", answer.Status, body, errors.Join(err, errors.New("publish failed")))
		}
		times.Add(time.Since(began), 1)
		if !time.Now().Before(end) {
			return nil
		}
	}
}
