// Package score measures how well package incident does its work, and has only tests. From a seed
// it draws healthy days and faults for the reference fleet, plays them in virtual time, and compares
// the Watcher's incidents with the truth. It also replays recordings of real traffic. `make score`
// prints the result.
//
// It knows the Watcher only by its exported methods. Do not fit a scene to the detector.
package score
