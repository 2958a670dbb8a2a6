package operate

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"hawser/cluster/membership"
	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/node/config"
)

// firstProcess describes process 1 of the command's PID namespace. When that process exits, Linux kills
// all others in the namespace.
const firstProcess = "/proc/1"

// containerInits are the programs that "docker run --init" and Podman put in front of a container's
// command. They exit with that command.
var containerInits = []string{"docker-init", "podman-init"}

// containerNode identifies the node in whose container the command runs. It is zero if there is none.
type containerNode struct{ id, cluster string }

// findContainerNode returns the node that the given directory of /proc describes. The result is zero unless
// that process runs "serve" from the same program as this command, and its data directory is readable.
func findContainerNode(process string, environ []string) containerNode {
	line, _ := os.ReadFile(filepath.Join(process, "cmdline")) // other systems have no such file
	words := strings.Split(strings.TrimSuffix(string(line), "\x00"), "\x00")
	if len(words) > 2 && slices.Contains(containerInits, filepath.Base(words[0])) && words[1] == "--" {
		words = words[2:]
	}
	self, _ := os.Executable() // an empty name matches no program
	if len(words) < 2 || filepath.Base(words[0]) != filepath.Base(self) || words[1] != "serve" {
		return containerNode{}
	}
	sources, serve := &command.Sources{Base: config.Default(), Environ: environ, Foreign: true}, new(cobra.Command)
	sources.AddFileFlag(serve)
	sources.AddKeyFlags(serve)
	serve.FParseErrWhitelist.UnknownFlags = true
	if serve.ParseFlags(words[2:]) != nil {
		return containerNode{}
	}
	c, _ := sources.Load() // a mistake in another key does not matter
	dir := c.Node.DataDir
	if !filepath.IsAbs(dir) {
		dir = filepath.Join(process, "cwd", dir)
	}
	return containerNode{membership.StoredID(dir), membership.StoredClusterID(dir)}
}

// checkRestart returns an error if the restart of the given node would kill the command.
func (n containerNode) checkRestart(cluster, id string) error {
	if n != (containerNode{id, cluster}) {
		return nil
	}
	return fmt.Errorf("this command runs in the container of %s, and would be killed when that node stops; "+
		"replace the containers one at a time instead, as deploy/manual/operate/containers.md#upgrade describes", id)
}
