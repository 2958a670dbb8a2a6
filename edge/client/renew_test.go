package client

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	clientv1 "hawser/proto/client/v1"
)

func TestDenialsShareOneToken(t *testing.T) {
	bubble(t, func(t *testing.T, p Protocol) {
		f, fetches := newFake(t), 0
		f.onSubscribe = func(string) *clientv1.Error { return &clientv1.Error{Code: 403} }
		f.onRefresh = func(string) *clientv1.ServerMessage {
			return &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Refreshed{Refreshed: new(clientv1.Refreshed)}}
		}
		c := start(t, f, func(cfg *Config) {
			quiet(p)(cfg)
			cfg.Token = func(context.Context, TokenReason) (string, error) { fetches++; return fmt.Sprint(fetches), nil }
		})
		connect(t, c)
		for want := 2; want <= 3; want++ {
			for range 5 {
				if _, err := c.Watch(t.Context(), "state:a"); !hasCode(err, 403) || errors.Is(err, ErrNotSent) || fetches != want {
					t.Fatalf("got %v after %d fetches, want code 403 after %d", err, fetches, want)
				}
			}
			pass(denialPause + time.Second)
		}
	})
}
