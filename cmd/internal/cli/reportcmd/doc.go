// Package reportcmd implements "starling report", which signs and submits the results of
// simulations and bench tests.
package reportcmd
