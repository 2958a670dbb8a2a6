// Package settings holds a node's current configuration, and determines which changes need a restart.
package settings
