//go:build !unix

package postgres

import "os/exec"

func giveAway(string) error { return nil }

func dropPrivileges(*exec.Cmd) {}
