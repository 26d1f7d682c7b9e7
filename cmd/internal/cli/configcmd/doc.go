// Package configcmd implements "starling config" and "starling secret", which edit the source file
// of the fleet configuration and roll it out.
package configcmd
