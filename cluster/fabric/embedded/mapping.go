package embedded

import (
	"fmt"
	"strings"
)

// Map makes the server rewrite the subjects that its own connections publish on. Both subjects must have the
// same wildcards. The first mapping that matches a subject applies. A mapping with a new source is added at
// the end, and one with a known source is replaced in place.
func (e *Server) Map(from, to string) error {
	tokens := strings.Split(to, ".")
	wildcards := 0
	for i, token := range tokens {
		if token == "*" {
			wildcards++
			tokens[i] = fmt.Sprintf("{{wildcard(%d)}}", wildcards)
		}
	}
	if err := e.server.GlobalAccount().AddMapping(from, strings.Join(tokens, ".")); err != nil {
		return fmt.Errorf("fabric: cannot map the NATS subject %s: %w", from, err)
	}
	return nil
}
