package rowstore

import (
	"cmp"
	"slices"
)

// A rowSorter sorts rows, and keeps its memory for the next call. Its zero value is ready.
//
// Rows arrive nearly in the order of their times. So it moves each row straight to the run of its attribute
// set, and few runs then need to be sorted.
type rowSorter struct {
	runOf    map[uint32]int32 // by attribute set
	attrSets []uint32
	next     []int32 // by run: its length, and then its next free place
	places   []int32 // by row: its run, and then its place
}

// sort sorts rows by attribute set, time and process, and returns them. Those of one stream and time keep their order.
func (s *rowSorter) sort(rows []Row) []Row {
	s.findRuns(rows)
	slices.Sort(s.attrSets)
	var start int32
	for _, id := range s.attrSets {
		run := s.runOf[id]
		length := s.next[run]
		s.next[run] = start
		start += length
	}
	for i, run := range s.places {
		s.places[i] = s.next[run]
		s.next[run]++
	}
	permute(rows, s.places)

	start = 0
	for _, id := range s.attrSets {
		end := s.next[s.runOf[id]]
		s.sortRun(rows[start:end])
		start = end
	}
	return rows
}

// findRuns gives each attribute set a run, and counts its rows.
func (s *rowSorter) findRuns(rows []Row) {
	if s.runOf == nil {
		s.runOf = map[uint32]int32{}
	}
	clear(s.runOf)
	s.attrSets = s.attrSets[:0]
	s.next = s.next[:0]
	s.places = s.places[:0]
	var run int32
	for i := range rows {
		id := rows[i].attrSet
		if i == 0 || id != rows[i-1].attrSet {
			var known bool
			run, known = s.runOf[id]
			if !known {
				run = int32(len(s.next))
				s.runOf[id] = run
				s.attrSets = append(s.attrSets, id)
				s.next = append(s.next, 0)
			}
		}
		s.next[run]++
		s.places = append(s.places, run)
	}
}

// sortRun sorts the rows of one attribute set. It compares them by their indexes, because rows are large.
func (s *rowSorter) sortRun(rows []Row) {
	compare := func(i, j int32) int {
		a, b := &rows[i], &rows[j]
		if a.At != b.At {
			return cmp.Compare(a.At, b.At)
		}
		if a.process != b.process {
			return cmp.Compare(a.process, b.process)
		}
		return cmp.Compare(i, j)
	}
	n := len(rows)
	s.places = slices.Grow(s.places[:0], 2*n)[:2*n]
	order, places := s.places[:n], s.places[n:]
	for i := range order {
		order[i] = int32(i)
	}
	if slices.IsSortedFunc(order, compare) {
		return
	}
	slices.SortFunc(order, compare)
	for place, i := range order {
		places[i] = int32(place)
	}
	permute(rows, places)
}

// permute moves each row to its place. It spoils places.
func permute(rows []Row, places []int32) {
	for i := range places {
		for to := places[i]; int(to) != i; to = places[i] {
			rows[i], rows[to] = rows[to], rows[i]
			places[i], places[to] = places[to], to
		}
	}
}
