// Package app calls hawser's application API from a Go backend. [Client.Stream] streams text, such
// as the answer of a language model, into a key of a state channel:
//
//	api, err := app.New(app.Config{URLs: []string{"http://127.0.0.1:8060"}, Key: "dev", Tenant: "demo"})
//	if err != nil {
//		return err
//	}
//	answer := app.Answer{Channel: "state:answer.42", Key: "text", Cancellable: true, TTL: time.Hour}
//	err = api.Stream(ctx, answer, func(ctx context.Context, w io.Writer) error {
//		return model.Generate(ctx, prompt, w)
//	})
//	if errors.Is(err, app.ErrCancelled) {
//		// A user has cancelled the answer.
//	}
//
// [Client.Call] calls any other method with the messages of package hawser/proto/app/v1. The
// methods are described in deploy/manual/apps/api.md.
//
// The package does not depend on the client SDK. An API key grants access to all users of a
// tenant, so use this package only on servers.
package app
