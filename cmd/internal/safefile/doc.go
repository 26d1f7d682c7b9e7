// Package safefile writes files so that a crash or a power cut leaves no partial file in their
// place.
package safefile
