name: settings-soak-never-ends
about: A program became unhealthy by itself after new settings were committed, and the settings stayed in their soak for ever (waits-for-nobody); the robot must return to the old values.
duration: 25m
until_stable: true
world: {voters: {count: 1}}
fleet: [{name: cart, count: 2}]
releases:
  - {version: "1.0", size: 8KiB}
  - {version: "1.1", size: 8KiB, behaviour: unhealthy-after 40s}
  - {version: "1", component: fleet-config, settings: [{name: ID, value: fleet}]}
story:
  - {after: joined, ship: {version: "1.1", waves: [100%], soak: 2s}}
  - {after: done 1.1, ship: {version: fleet-config/1, waves: [100%], soak: 20s, final_soak: 1m, install_deadline: 30s}}
