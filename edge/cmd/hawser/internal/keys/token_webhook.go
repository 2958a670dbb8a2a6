package keys

import (
	"fmt"

	"github.com/spf13/cobra"

	"hawser/edge/backend/webhook"
)

func newTokenWebhook() *cobra.Command {
	return &cobra.Command{
		Use:   "webhook",
		Short: "Generate a webhook signing secret",
		Long: "Print a new secret. Add it to webhooks[].secrets and to the backend that receives the events.\n\n" +
			"To rotate a secret, add the new secret before the old one, update the backend, and then remove\n" +
			"the old secret.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			fmt.Fprintln(cmd.OutOrStdout(), webhook.NewSecret())
			return nil
		},
	}
}
