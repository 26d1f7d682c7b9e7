// Package recovercmd implements "starling restore" and "starling recover", for the loss of an
// operator's laptop or of a quorum.
package recovercmd
