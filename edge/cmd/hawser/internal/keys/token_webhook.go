package keys

import (
	"fmt"

	"github.com/spf13/cobra"

	"hawser/edge/backend/webhook"
)

func newTokenWebhook() *cobra.Command {
	return &cobra.Command{
		Use:   "webhook",
		Short: "Make a secret that signs the requests of a webhook",
		Long: "webhook prints a new secret for webhooks[].secrets, and for the application that gets the events. To replace\n" +
			"one, put the new one in front of it, give it to the application, and then take the old one out.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			fmt.Fprintln(cmd.OutOrStdout(), webhook.NewSecret())
			return nil
		},
	}
}
