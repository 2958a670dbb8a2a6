// Package mergepatch applies JSON merge patches (RFC 7396).
//
// Values that a patch does not change keep their text, so numbers lose no precision. Object
// members keep their order, and new members are added at the end. If an object has
// several members with the same name, the last one counts, as in JavaScript. The time and
// memory that a patch takes are proportional to the size of the input. Only the patch is
// parsed into a tree. The target is scanned, and its unchanged parts are copied.
package mergepatch
