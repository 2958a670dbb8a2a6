// Package releases tests upgrades from earlier releases, and that their names and files remain valid.
package releases
