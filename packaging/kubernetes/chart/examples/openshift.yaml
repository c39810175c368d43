# OpenShift assigns the user and the groups of each namespace, and refuses pods that name others.
podSecurityContext:
  runAsUser: null
  runAsGroup: null
  fsGroup: null
