package state

import (
	"cmp"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"hawser/cluster/fabric/streams"
)

// NATS does not report the bytes of a subject. A survey reads a whole stream instead, so that an
// operator can find out what has filled it.

const (
	// The interval between two surveys is at least surveyEvery, and at least surveyPause times
	// the duration of the first.
	surveyEvery, surveyPause = 10 * time.Minute, 20
	surveyNames              = 10 // number of tenants and of channels that a survey logs
)

// logSurvey logs the tenants and the channels that use the most storage.
func (s *Store) logSurvey(g *group) error {
	bySubject, err := s.survey(g)
	if err != nil {
		return err
	}
	byTenant, channels := map[string]int{}, map[string]int{}
	for subject, bytes := range bySubject {
		tenant, _, _ := strings.Cut(subject, ".")
		// Each channel counts as 1 KiB or more, so that a tenant that has used up the channels is listed.
		byTenant[tenant] += max(bytes, 1<<10)
		channels[tenant]++
	}
	tenants := listLargest(byTenant, func(tenant string, kib int) string {
		return fmt.Sprintf("%s (%d KiB, channels: %d)", tenant, kib, channels[tenant])
	})
	largest := listLargest(bySubject, func(subject string, kib int) string {
		tenant, channel := splitSubject(subject)
		return fmt.Sprintf("%s/%s (%d KiB)", tenant, channel, kib)
	})
	s.cfg.Log.Log(slog.LevelWarn, "state storage is nearly full; purge channels or increase state_bytes",
		"stream", g.stream.Name, "largest_tenants", tenants, "largest_channels", largest)
	return nil
}

// survey returns the stored bytes of each channel, by its subject without the stream's prefix.
func (s *Store) survey(g *group) (map[string]int, error) {
	_, end, err := s.checkStream(g.stream)
	if err != nil {
		return nil, err
	}
	bySubject := map[string]int{}
	err = s.visitRecords(s.ctx, g, 0, end, func(m *streams.Message) error {
		if decodePurge(m) == nil {
			bySubject[strings.TrimPrefix(m.Subject, g.stored)] += len(m.Data) + recordBytes
		}
		return nil
	})
	return bySubject, err
}

// listLargest describes the largest entries, in descending order.
func listLargest(bytes map[string]int, describe func(name string, kib int) string) string {
	all := slices.SortedFunc(maps.Keys(bytes), func(a, b string) int { return cmp.Or(cmp.Compare(bytes[b], bytes[a]), cmp.Compare(a, b)) })
	all = all[:min(len(all), surveyNames)]
	for i, name := range all {
		all[i] = describe(name, (bytes[name]+1023)>>10)
	}
	return strings.Join(all, ", ")
}
