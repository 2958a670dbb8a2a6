package keys

import (
	"github.com/spf13/cobra"

	"hawser/edge/cmd/hawser/internal/command"
)

// New returns the "token" and "cert" commands.
func New(p command.Process) []*cobra.Command { return []*cobra.Command{newToken(p), newCert()} }
