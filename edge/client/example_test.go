package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"strings"
	"time"

	"hawser/edge/client"
)

// nodeURL is the endpoint of the demo tenant. With hawser dev, it is
// ws://127.0.0.1:8080/ws/demo.
var nodeURL = client.ServeExamples()

// tokenFor simulates a request to your own backend, which signs tokens for its
// users.
func tokenFor(context.Context, string) (string, error) { return "eyJhbGciOiJIUzI1NiJ9…", nil }

// This example connects, subscribes to a channel and publishes to it.
func Example() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	c, err := client.New(client.Config{URL: nodeURL})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close(ctx)
	if err := c.Connect(ctx); err != nil {
		log.Fatal(err)
	}
	received := make(chan string, 1)
	_, err = c.Subscribe(ctx, "news", func(_ context.Context, p client.Publication) {
		received <- string(p.Data)
	})
	if err != nil {
		log.Fatal(err)
	}
	if err := c.Publish(ctx, "news", []byte(`{"text":"hello"}`)); err != nil {
		log.Fatal(err)
	}
	fmt.Println(<-received)
	// Output: {"text":"hello"}
}

// The client calls Token before it first connects, and again before each token
// expires.
func ExampleConfig_token() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	c, err := client.New(client.Config{
		URL: nodeURL,
		Token: func(ctx context.Context, _ client.TokenReason) (string, error) {
			return tokenFor(ctx, "ann") // return client.ErrUnauthorized to stop retrying
		},
	})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close(ctx)
	if err := c.Connect(ctx); err != nil {
		log.Fatal(err)
	}
	fmt.Println("connected as", c.Session().User)
	// Output: connected as ann
}

// The History option delivers the channel's most recent publications first.
func ExampleClient_SubscribeWith_history() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	c, err := client.New(client.Config{URL: nodeURL})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close(ctx)
	if err := c.Connect(ctx); err != nil {
		log.Fatal(err)
	}
	lines := make(chan string, 20)
	_, err = c.SubscribeWith(ctx, client.SubscriptionConfig{
		Channel: "chat",
		History: 20,
		Handler: func(_ context.Context, p client.Publication) {
			from := "the backend"
			if p.Sender != nil {
				from = p.Sender.User // verified by the server
			}
			lines <- fmt.Sprintf("%s: %s", from, p.Data)
		},
	})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(<-lines)
	fmt.Println(<-lines)
	// Output:
	// ann: "hello"
	// bob: "hi Ann"
}

// OnJoin is called for the existing members, and then for each new member.
func ExampleClient_SubscribeWith_presence() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	c, err := client.New(client.Config{URL: nodeURL})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close(ctx)
	if err := c.Connect(ctx); err != nil {
		log.Fatal(err)
	}
	here := make(chan string, 2)
	_, err = c.SubscribeWith(ctx, client.SubscriptionConfig{
		Channel: "room.1",
		Handler: func(context.Context, client.Publication) {},
		OnJoin: func(_ context.Context, m client.Member) {
			var profile struct{ Name string }
			if err := m.Claims.Decode(&profile); err != nil {
				log.Print(err)
			}
			here <- fmt.Sprintf("%s (%s) is here", profile.Name, m.User)
		},
		OnLeave: func(_ context.Context, m client.Member) { log.Print(m.User, " has left") },
	})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(<-here)
	fmt.Println(<-here)
	// Output:
	// Ann (ann) is here
	// Bob (bob) is here
}

// RPC calls a service in your backend.
func ExampleClient_RPC() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	c, err := client.New(client.Config{URL: nodeURL})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close(ctx)
	if err := c.Connect(ctx); err != nil {
		log.Fatal(err)
	}
	answer, err := c.RPC(ctx, "math.double", []byte("21"))
	fmt.Printf("%s %v\n", answer, err)
	_, err = c.RPC(ctx, "math.halve", []byte("21"))
	var refused *client.Error
	if errors.As(err, &refused) {
		fmt.Println(refused.Code, refused.Message)
	}
	// Output:
	// 42 <nil>
	// 503 no service answers
}

// Subscribing to a private channel requires a token that grants access to it.
func ExampleClient_Subscribe_private() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	c, err := client.New(client.Config{URL: nodeURL})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close(ctx)
	if err := c.Connect(ctx); err != nil {
		log.Fatal(err)
	}
	_, err = c.Subscribe(ctx, "private.1", func(context.Context, client.Publication) {})
	var refused *client.Error
	switch {
	case errors.As(err, &refused) && refused.Code == 403:
		fmt.Println(refused.Message)
	case err != nil:
		log.Fatal(err)
	}
	// Output: subscribing to channel "private.1" is not allowed: the token does not grant access; check its permissions claim (hw.sub by default)
}

// An oversized message fails its own call, and the connection stays open.
func ExampleClient_Publish_tooLong() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	c, err := client.New(client.Config{URL: nodeURL})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close(ctx)
	if err := c.Connect(ctx); err != nil {
		log.Fatal(err)
	}
	err = c.Publish(ctx, "chat", []byte(strings.Repeat("a photo ", 20000)))
	var refused *client.Error
	if errors.As(err, &refused) && refused.Code == 413 {
		fmt.Println("too long; still", stateOf(c))
	}
	// Output: too long; still connected
}

func stateOf(c *client.Client) client.State {
	state, _ := c.State()
	return state
}
