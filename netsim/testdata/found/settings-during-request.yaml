name: settings-during-request
about: >-
  A new robot requests the permission for its first install, and cannot reach the voters. Settings
  become active before it gets a response. Its program must not start without them.
seed: 1
duration: 10m
until_stable: true
world: {profile: mesh}
fleet:
  - {name: cart, count: 4}
  - {name: tug, late: true}
releases:
  - {version: "1.0", size: 8KiB}
  - {version: "1", component: fleet-config, settings: [{name: ID, value: "{n}"}]}
story:
  - {at: 100s, invite: {groups: [tug]}}
  - {after: armed 1.0 on tug-1, ship: {version: fleet-config/1, brief: true, canary: 0%, canary_min: 0, waves: [100%], batch: 100%, soak: 2s, install_deadline: 10s}}
faults:
  - {when: armed 1.0 on tug-1, for: 37s, pick: tug-1, loss: {rate: 100%, to: cart}}
