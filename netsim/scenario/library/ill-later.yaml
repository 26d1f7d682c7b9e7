name: ill-later
about: A release passes its trial and the canary soak, and then becomes unhealthy; the robots that committed it report the failure, and all roll back.
seed: 65
duration: 10m
world: {profile: local}
fleet: [{name: cart, count: 4}]
releases:
  - {version: "1.0", size: 256KiB}
  - {version: "1.1", size: 256KiB, shared: 50%, behaviour: unhealthy-after 30s}
story:
  - {after: joined, ship: {version: "1.1", canary: 10%, waves: [100%], wave_soak: 3m}}
expect: {active: "1.0", reverted: "1.1"}
