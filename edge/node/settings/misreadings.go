package settings

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"hawser/cluster/admin/checkup"
	"hawser/edge/node/config"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/textfile"
)

// KeepMisreadings records the misreadings that the node runs with, so that it can start with them again. It
// must be called before the node updates its identity, which shows whether an older release ran it last.
func (s *Store) KeepMisreadings() error {
	if len(s.current.Load().misreadings) == 0 {
		return nil
	}
	if err := s.saveMisreadings(); err != nil {
		return fmt.Errorf("node.data_dir: %w", err)
	}
	return nil
}

// forgetCorrected updates the record, so that a corrected mistake is refused if it returns.
func (s *Store) forgetCorrected() {
	if err := s.saveMisreadings(); err != nil {
		s.log.Warn("cannot update the list of tolerated settings", "err", err)
	}
}

func (s *Store) saveMisreadings() error {
	v := s.current.Load()
	path := filepath.Join(v.config.Node.DataDir, config.MisreadingsFile)
	ids := config.MisreadingIDs(v.misreadings)
	saved, err := os.ReadFile(path)
	switch {
	case len(ids) == 0 && errors.Is(err, fs.ErrNotExist):
		return nil
	case len(ids) == 0:
		return os.Remove(path)
	case slices.Equal(ids, strings.Fields(string(saved))):
		return nil
	}
	return textfile.Replace(path, []byte(strings.Join(ids, "\n")+"\n"))
}

// describeMisreadings returns at most one finding for the placeholders and one for the tags.
// Their runbook section is one whose findings do not stop the "hawser cluster restart" of any release.
func describeMisreadings(all []config.Misreading) (findings []*clusterv1.Trouble) {
	var placeholders, tags []string
	for _, m := range all {
		if m.IsTag {
			tags = append(tags, m.Key)
		} else {
			placeholders = append(placeholders, m.Key)
		}
	}
	add := func(problem string, keys []string) {
		const maxNamed = 3
		keys = slices.Compact(slices.Sorted(slices.Values(keys)))
		if len(keys) > maxNamed {
			keys = append(keys[:maxNamed], fmt.Sprint("and ", len(keys)-maxNamed, " more"))
		}
		if len(keys) > 0 {
			findings = append(findings, &clusterv1.Trouble{
				What:    problem + strings.Join(keys, ", "),
				Runbook: checkup.CredentialsRunbook,
			})
		}
	}
	add("a placeholder that anyone could guess is used as the secret in ", placeholders)
	add("a value that starts with ! is ignored, because YAML reads it as a tag, in ", tags)
	return findings
}
