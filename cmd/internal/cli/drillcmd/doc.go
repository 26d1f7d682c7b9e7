// Package drillcmd implements "starling drill".
package drillcmd
