package app_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"strings"
	"time"

	"hawser/edge/client/app"
)

// This example streams an answer that is available as an io.Reader.
func ExampleClient_Stream() {
	node := new(app.FakeNode) // omit Config.Transport to call a real node
	api, err := app.New(app.Config{URLs: []string{"http://127.0.0.1:8060"}, Key: "dev", Tenant: "demo", Transport: node})
	if err != nil {
		log.Fatal(err)
	}
	answer := app.Answer{Channel: "state:answer.42", Key: "text", Cancellable: true, TTL: time.Hour}
	err = api.Stream(context.Background(), answer, func(ctx context.Context, w io.Writer) error {
		// Pass ctx to the model's API, so that a cancellation stops the model too.
		_, err := io.Copy(w, strings.NewReader("A hawser is a thick rope."))
		return err
	})
	if err != nil && !errors.Is(err, app.ErrCancelled) {
		log.Fatal(err)
	}
	fmt.Println(node.Key())
	// Output: A hawser is a thick rope. done
}
