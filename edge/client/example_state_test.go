package client_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"hawser/edge/client"
)

// connectExample returns a connected client, as in the first example.
func connectExample(ctx context.Context) *client.Client {
	c, err := client.New(client.Config{URL: nodeURL})
	if err == nil {
		err = c.Connect(ctx)
	}
	if err != nil {
		log.Fatal(err)
	}
	return c
}

// Watch returns once the keys of a state channel have arrived.
func ExampleClient_Watch() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	c := connectExample(ctx)
	defer c.Close(ctx)
	_, err := c.Update(ctx, "state:board.1",
		client.Set("card-7", []byte(`{"title":"Ship it","done":false}`)).TTL(time.Hour),
		client.Patch("card-7", []byte(`{"done":true}`)))
	if err != nil {
		log.Fatal(err)
	}
	board, err := c.Watch(ctx, "state:board.1")
	if err != nil {
		log.Fatal(err)
	}
	if card, ok := board.Get("card-7"); ok {
		fmt.Printf("%s\n", card.Data())
	}
	// Output: {"title":"Ship it","done":true}
}

// This example follows a streamed answer until it ends.
func ExampleSharedState_Changes() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	c := connectExample(ctx)
	defer c.Close(ctx)
	state, err := c.Watch(ctx, "state:answer.42")
	if err != nil {
		log.Fatal(err)
	}
	// A backend normally writes the answer, with package hawser/edge/client/app.
	if _, err := state.Update(ctx, client.Append("text", "A thick rope.").At(0), client.End("text")); err != nil {
		log.Fatal(err)
	}
	for change, err := range state.Changes(ctx) {
		if err != nil {
			log.Fatal(err)
		}
		if answer, ok := change.Entries["text"]; ok && answer.Status != client.StatusStreaming {
			fmt.Println(answer.Status, answer.Text())
			break
		}
	}
	// Output: done A thick rope.
}
