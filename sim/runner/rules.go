package runner

import (
	"fmt"
	"slices"
	"strings"

	"hawser/proto/support/spell"
	"hawser/sim/check"
	"hawser/sim/report"
	"hawser/sim/scenario"
)

// Rules returns parser rules that validate invariant IDs and metric names. The set callback
// is called to validate each hawser.yml key, and it also receives all the settings in the
// scenario. If set is nil, any key is accepted.
func Rules(set func(key string, all map[string]string) error) scenario.Rules {
	return scenario.Rules{Set: set, Invariant: checkInvariant, Figure: unitOf}
}

func checkInvariant(id string) error {
	var ids []string
	for _, i := range check.Invariants {
		ids = append(ids, i.ID)
	}
	if slices.Contains(ids, id) {
		return nil
	}
	return fmt.Errorf("unknown invariant %s; valid invariants are %s", id, strings.Join(ids, ", "))
}

func unitOf(figure string) (unit string, err error) {
	var names []string
	for _, f := range report.Figures {
		if names = append(names, f.Name); f.Name == figure {
			return f.Unit, nil
		}
	}
	return "", fmt.Errorf("unknown metric %q%s", figure, spell.OneOf(figure, names))
}
