package state

import "context"

type urgentKey struct{}

// Urgent returns a context whose writes may use the room that is kept for emergencies, when a
// full disk refuses all others. It is for the small changes that shut somebody out.
func Urgent(ctx context.Context) context.Context { return context.WithValue(ctx, urgentKey{}, true) }

// IsUrgent reports whether ctx comes from Urgent.
func IsUrgent(ctx context.Context) bool { return ctx.Value(urgentKey{}) != nil }

// MakeRoom frees a little of the room for emergencies if the disk has no other. It lets an urgent
// change write a file beside the control state.
func (s *Store) MakeRoom() error {
	if e, ok := s.eng.(interface{ MakeRoom() error }); ok {
		return e.MakeRoom()
	}
	return nil
}
