package acme

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"unicode"

	protocol "github.com/mholt/acmez/v3/acme"
)

// maxErrorRunes limits the length of an error, because the error is sent in every heartbeat.
const maxErrorRunes = 400

// rejectedNames returns the names that an order's error identifies as the cause. Of several
// names that fail their validation, the ACME library reports only the first.
func rejectedNames(err error, names []string) (rejected []string) {
	problem, ok := errors.AsType[protocol.Problem](err)
	if !ok || problem.Status == http.StatusTooManyRequests {
		return nil
	}
	authorization, _ := problem.Resource.(protocol.Authorization)
	for _, name := range names {
		// If a CA refuses a single name, it may mention that name only in the text.
		if authorization.Identifier.Value == name || strings.Contains(problem.Detail, strconv.Quote(name)) ||
			slices.ContainsFunc(problem.Subproblems, func(p protocol.Subproblem) bool { return p.Identifier.Value == name }) {
			rejected = append(rejected, name)
		}
	}
	return rejected
}

// describeFailure returns err as one line of limited length, because it contains text from the CA.
func describeFailure(err error) string {
	text := err.Error()
	if problem, ok := errors.AsType[protocol.Problem](err); ok {
		if authorization, ok := problem.Resource.(protocol.Authorization); ok {
			text = fmt.Sprintf("the CA could not validate %s: %s (%s)", authorization.Identifier.Value, problem.Detail, problem.Type)
		}
	}
	text = strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return ' '
	}, strings.ReplaceAll(text, protocol.ProblemTypeNamespace, ""))
	return fmt.Sprintf("%.*s", maxErrorRunes, text)
}
