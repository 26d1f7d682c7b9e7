// Package robotcmd implements the commands that control this machine's own node: "starling
// program", "starling lock", "starling condition", "starling store" and "starling driver".
package robotcmd
