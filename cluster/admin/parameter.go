package admin

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"hawser/cluster/admin/access"
	"hawser/cluster/admin/api"
)

// check verifies that the parameter has at most one value and that the value is valid.
func (p parameter) check(values []string) *api.Error {
	if len(values) == 0 {
		if p.required {
			return api.Errorf(api.ReasonBadRequest, "parameter %q is required: %s", p.name, p.text)
		}
		return nil
	}
	if len(values) > 1 {
		return api.Errorf(api.ReasonBadRequest, "parameter %q appears %d times, but may appear only once", p.name, len(values))
	}
	if values[0] == "" && p.required || !p.isValidValue(values[0]) {
		return api.Errorf(api.ReasonBadRequest, "parameter %q is %q, but must be %s", p.name, access.Clip(values[0]), p.describeValidValues())
	}
	return nil
}

func (p parameter) isValidValue(value string) bool {
	var err error
	switch {
	case len(p.enum) > 0:
		return slices.Contains(p.enum, value)
	case p.kind == "integer":
		_, err = strconv.ParseUint(value, 10, 64)
	case p.kind == "boolean":
		_, err = strconv.ParseBool(value)
	case p.kind == "duration":
		_, err = parseWait(value)
	}
	return err == nil
}

// describeValidValues describes the accepted values, for error messages.
func (p parameter) describeValidValues() string {
	switch {
	case len(p.enum) > 0:
		return "one of " + strings.Join(p.enum, ", ")
	case p.kind == "integer":
		return "a non-negative integer"
	case p.kind == "boolean":
		return "1 or 0"
	case p.kind == "duration":
		return "a duration such as 30s, or a whole number of seconds"
	}
	return "a non-empty value"
}

// parseWait parses a duration such as "30s" or a number of seconds such as "30".
func parseWait(value string) (time.Duration, error) {
	if seconds, err := strconv.ParseUint(value, 10, 16); err == nil {
		return time.Duration(seconds) * time.Second, nil
	}
	return time.ParseDuration(value)
}

func hasParameter(known []parameter, name string) bool {
	return slices.ContainsFunc(known, func(p parameter) bool { return p.name == name })
}

func parameterNames(known []parameter) string {
	if len(known) == 0 {
		return "none"
	}
	names := make([]string, len(known))
	for i, p := range known {
		names[i] = p.name
	}
	return strings.Join(names, ", ")
}
