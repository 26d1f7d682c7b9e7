// Package uicmd implements "starling ui" and "starling record", and performs the actions that the
// web page and the terminal tree request.
package uicmd
