package shop

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/edge/client"
	"hawser/edge/client/app"
	appv1 "hawser/proto/app/v1"
	"hawser/sim"
)

// runShop is the application of the manual's example. Its backend publishes orders over HTTP and NATS in
// turn, and its client must receive each of them once and in order.
func runShop(t *testing.T, cluster sim.Access) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	var connects atomic.Int32
	c, err := client.New(client.Config{
		URL:   cluster.URL + "shop",
		Token: func(context.Context, client.TokenReason) (string, error) { return sign(cluster.Secret), nil },
		OnState: func(_ context.Context, change client.StateChange) {
			if change.To == client.Connected {
				connects.Add(1)
			}
		},
	})
	must(err)
	t.Cleanup(func() { _ = c.Close(context.Background()) }) // the client outlives the cluster
	must(c.Connect(ctx))
	const orders = 40
	received := make(chan string, 2*orders)
	_, err = c.Subscribe(ctx, "orders", func(_ context.Context, p client.Publication) { received <- string(p.Data) })
	must(err)

	api, err := app.New(app.Config{URLs: []string{cluster.API}, Key: cluster.Key, Tenant: "shop"})
	must(err)
	nc, err := nats.Connect(cluster.NATS, nats.UserInfo("shop", cluster.Key), nats.MaxReconnects(-1))
	must(err)
	defer nc.Close()
	publish := func(n int) error {
		ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
		defer cancel()
		id := strconv.Itoa(n)
		if n%2 == 0 {
			order := &appv1.PublishRequest{Channel: "orders", Data: []byte(id), IdempotencyKey: id}
			return api.Call(ctx, "publish", order, nil)
		}
		request := fmt.Appendf(nil, `{"channel":"orders","data":%d,"idempotency_key":%q}`, n, id)
		reply, err := nc.RequestWithContext(ctx, "hw.app.shop.publish", request)
		if err == nil && !strings.Contains(string(reply.Data), `"position"`) {
			err = fmt.Errorf("the reply is %s", reply.Data)
		}
		return err
	}

	pace := time.Tick(500 * time.Millisecond)
	for n := 0; n < orders; <-pace {
		if err := publish(n); err != nil {
			t.Logf("order %d: %v", n, err)
			must(ctx.Err())
			continue
		}
		select {
		case got := <-received:
			if got != strconv.Itoa(n) {
				t.Fatalf("got order %s, want %d", got, n)
			}
		case <-ctx.Done():
			t.Fatalf("order %d did not arrive", n)
		}
		n++
	}
	if connects.Load() < 2 {
		t.Error("no fault has disconnected the client")
	}
}

// sign returns a token that grants the channel "orders".
func sign(secret string) string {
	encode, now := base64.RawURLEncoding.EncodeToString, time.Now().Unix()
	claims := fmt.Appendf(nil, `{"sub":"ann","aud":"shop","iat":%d,"exp":%d,"hw":{"sub":["orders"]}}`, now, now+900)
	text := encode([]byte(`{"alg":"HS256","typ":"JWT"}`)) + "." + encode(claims)
	mac := hmac.New(sha256.New, []byte(secret))
	mac.Write([]byte(text))
	return text + "." + encode(mac.Sum(nil))
}
