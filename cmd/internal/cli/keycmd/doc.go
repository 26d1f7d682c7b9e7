// Package keycmd implements "starling key".
package keycmd
