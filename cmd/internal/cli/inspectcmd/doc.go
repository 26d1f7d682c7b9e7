// Package inspectcmd implements the commands that only read: "starling status", "starling metrics",
// "starling logs", "starling alerts", "starling audit" and "starling preserve".
package inspectcmd
