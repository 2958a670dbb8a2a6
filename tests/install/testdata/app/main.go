// Command app is an application that uses the Go SDK. It subscribes to a channel, publishes
// a message, and prints what it receives.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"hawser/edge/client"
)

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	c, err := client.New(client.Config{URL: os.Args[1]})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close(ctx)
	if err := c.Connect(ctx); err != nil {
		log.Fatal(err)
	}
	got := make(chan string, 1)
	if _, err := c.Subscribe(ctx, "chat", func(_ context.Context, p client.Publication) { got <- string(p.Data) }); err != nil {
		log.Fatal(err)
	}
	if err := c.Publish(ctx, "chat", []byte(`"hello"`)); err != nil {
		log.Fatal(err)
	}
	select {
	case data := <-got:
		fmt.Println("got", data)
	case <-ctx.Done():
		log.Fatal(ctx.Err())
	}
}
