// Package demo runs a temporary swarm of processes on this machine, for "starling demo" and
// "starling try".
package demo
