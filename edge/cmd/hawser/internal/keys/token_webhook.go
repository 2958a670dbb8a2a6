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
		Long: "Print a new secret. Add the secret to webhooks[].secrets, and configure the same secret in the\n" +
			"backend that receives the events.\n\n" +
			"To rotate a secret, put the new secret first in the list and keep the old one. Then update the\n" +
			"backend, and finally remove the old secret.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			fmt.Fprintln(cmd.OutOrStdout(), webhook.NewSecret())
			return nil
		},
	}
}
