package wire

import "cmp"

// Names are what a manager calls the sender of a resource. They differ from its service.name and its
// service.instance.id only if another sender has had those first.
type Names struct{ Service, Instance string }

func (n Names) or(attrs Attrs) Names {
	service, _ := attrs.Get("service.name")
	instance, _ := attrs.Get("service.instance.id")
	return Names{cmp.Or(n.Service, service.View()), cmp.Or(n.Instance, instance.View())}
}

// Names returns those of its sender. They can point into the request.
func (r *Resource) Names() Names { return r.Qualified.or(r.Attrs) }

// Names returns those of its sender. They can point into the request.
func (r *ResourceSpans) Names() Names { return r.Qualified.or(r.Attrs) }
