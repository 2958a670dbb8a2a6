package cli

import (
	"fmt"
	"io"
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/node"
	"hawser/proto/cause"
)

// causeRow is the JSON representation of a close cause.
type causeRow struct {
	Code     cause.Code   `json:"code"`
	Name     string       `json:"name"`
	Who      cause.Who    `json:"who"`
	Advice   cause.Advice `json:"advice"`
	OnWire   bool         `json:"on_wire"`
	Sentence string       `json:"sentence"`
}

func newCauses() *cobra.Command {
	var out command.Output
	cmd := &cobra.Command{
		Use:   "causes",
		Short: "List the close codes and how clients should react to each",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			rows := make([]causeRow, len(cause.All()))
			for i, c := range cause.All() {
				rows[i] = causeRow(c)
			}
			return out.Write(cmd.OutOrStdout(), rows, func(w io.Writer) {
				fmt.Fprintln(w, "CODE\tNAME\tCLOSED BY\tADVICE\tMEANING")
				for _, r := range rows {
					fmt.Fprintf(w, "%d\t%s\t%s\t%s\t%s\n", r.Code, r.Name, r.Who, r.Advice, r.Sentence)
				}
			})
		},
	}
	out.AddFlag(cmd)
	return cmd
}

// build describes this binary.
type build struct {
	Version  string `json:"version"`
	Revision string `json:"revision,omitempty"` // source revision, with "-dirty" if there were local changes
	Time     string `json:"time,omitempty"`     // commit time in RFC 3339 format
	Go       string `json:"go"`
	Platform string `json:"platform"`
}

func thisBuild() build {
	b := build{Version: node.Version(), Go: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return b
	}
	dirty := ""
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			b.Revision = s.Value
		case "vcs.time":
			b.Time = s.Value
		case "vcs.modified":
			if s.Value == "true" {
				dirty = "-dirty"
			}
		}
	}
	if b.Revision != "" {
		b.Revision += dirty
	}
	return b
}

func newVersion() *cobra.Command {
	var out command.Output
	cmd := &cobra.Command{
		Use:   "version",
		Short: "Print the version and build information",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			b := thisBuild()
			return out.Write(cmd.OutOrStdout(), b, func(w io.Writer) {
				command.Row(w, "hawser", b.Version)
				command.Row(w, "revision", b.Revision)
				command.Row(w, "time", b.Time)
				command.Row(w, "go", b.Go)
				command.Row(w, "platform", b.Platform)
			})
		},
	}
	out.AddFlag(cmd)
	return cmd
}
