// Package backups lets a node write backups and take part in restores.
package backups
