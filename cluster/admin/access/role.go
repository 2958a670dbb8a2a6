package access

import "fmt"

// Role determines which operations a caller may use. Each role includes the permissions of
// all lower roles.
type Role uint8

// The roles, from lowest to highest.
const (
	// None is the role of a caller without credentials. Operations that allow this role
	// perform their own authentication if necessary.
	None Role = iota
	// Viewer can read everything except message payloads, join tokens and snapshots.
	Viewer
	// Operator can also manage load and clients. For example, it can set weights, drain and
	// add nodes, rebalance sessions, freeze the ring and disconnect clients.
	Operator
	// Admin can use every operation, including those for membership, configuration, join
	// tokens and backups.
	Admin
)

var roleNames = [...]string{"none", "viewer", "operator", "admin"}

// String returns the name of r as it appears in the configuration.
func (r Role) String() string {
	if int(r) < len(roleNames) {
		return roleNames[r]
	}
	return fmt.Sprintf("role(%d)", uint8(r))
}

// ParseRole parses "viewer", "operator" or "admin".
func ParseRole(s string) (Role, error) {
	for r := Viewer; r <= Admin; r++ {
		if roleNames[r] == s {
			return r, nil
		}
	}
	return None, fmt.Errorf("role is %q, but must be viewer, operator or admin", s)
}
