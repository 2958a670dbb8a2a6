// Package releases tests upgrades from every earlier release, and compatibility with the previous one.
package releases
