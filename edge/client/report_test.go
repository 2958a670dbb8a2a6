package client

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	clientv1 "hawser/proto/client/v1"

	"hawser/proto/cause"
	"hawser/tests/testkit"
)

// reported runs the story function and returns the output that it logs to slog.Default.
func reported(t *testing.T, story func(t *testing.T)) string {
	t.Helper()
	var log bytes.Buffer
	before := slog.Default()
	slog.SetDefault(slog.New(slog.NewTextHandler(&log, nil)))
	defer slog.SetDefault(before)
	testkit.Bubble(t, story)
	return log.String()
}

// TestReports verifies which errors are logged, and how often, if the application sets no
// Logger.
func TestReports(t *testing.T) {
	none := func(context.Context, Publication) {}
	end := func(f *fake, channel string) {
		f.each(func(conn *fakeConn) {
			f.write(conn, &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Unsubscribed{
				Unsubscribed: &clientv1.Unsubscribed{Channel: channel, Error: &clientv1.Error{Code: 403, Message: "no more"}}}})
		})
		synctest.Wait()
	}
	for _, c := range []struct {
		name  string
		want  string // substring of the single log line; "" if nothing is logged
		story func(t *testing.T, f *fake)
	}{
		{"a refused subscription", `subscription rejected" channel=secret`, func(t *testing.T, f *fake) {
			f.onSubscribe = func(string) *clientv1.Error { return &clientv1.Error{Code: 403, Message: "not yours"} }
			c := start(t, f, nil)
			connect(t, c)
			_, _ = c.Subscribe(t.Context(), "secret", none)
		}},
		{"a subscription that the server ended", `subscription ended" channel=news`, func(t *testing.T, f *fake) {
			c := start(t, f, nil)
			connect(t, c)
			subscribe(t, c, "news", none)
			end(f, "news")
		}},
		{"one whose end the application waits for", "", func(t *testing.T, f *fake) {
			c := start(t, f, nil)
			connect(t, c)
			sub := subscribe(t, c, "news", none)
			done := sub.Done()
			end(f, "news")
			<-done
		}},
		{"a silent Logger", "", func(t *testing.T, f *fake) {
			c := start(t, f, func(cfg *Config) { cfg.Logger = slog.New(slog.DiscardHandler) })
			connect(t, c)
			subscribe(t, c, "news", none)
			end(f, "news")
		}},
		{"a client that failed behind the application's back", "client connection failed", func(t *testing.T, f *fake) {
			connect(t, start(t, f, nil))
			f.disconnect(cause.Kicked, 0)
			synctest.Wait()
		}},
		{"the same with OnState", "", func(t *testing.T, f *fake) {
			connect(t, start(t, f, func(cfg *Config) { cfg.OnState = func(context.Context, StateChange) {} }))
			f.disconnect(cause.Kicked, 0)
			synctest.Wait()
		}},
		{"Connect without a deadline, and nobody there", "connection refused", func(t *testing.T, f *fake) {
			f.refused = 5
			connect(t, start(t, f, nil))
		}},
		{"Connect with a deadline has an error of its own", "", func(t *testing.T, f *fake) {
			f.refused = 1000
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			if err := start(t, f, nil).Connect(ctx); err == nil || !strings.Contains(err.Error(), "connection refused") {
				t.Errorf("got %v, want the cause", err)
			}
		}},
		{"reconnects are no news", "", func(t *testing.T, f *fake) {
			c := start(t, f, nil)
			connect(t, c)
			subscribe(t, c, "news", none)
			f.kill()
			pass(time.Minute)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			got := reported(t, func(t *testing.T) { c.story(t, newFake(t)) })
			if c.want == "" && got != "" || c.want != "" && (strings.Count(got, "\n") != 1 || !strings.Contains(got, c.want)) {
				t.Errorf("got %q, want one line with %q, or none", got, c.want)
			}
		})
	}
}
