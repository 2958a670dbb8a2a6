// Package stamp has what each message of the load begins with, its number in its
// channel and a time, and tells from the numbers that came which messages were lost,
// reordered or duplicated.
package stamp
