name: settings-queue-new-robots
about: New robots took turns to get their settings, two at a time, although they ran no program that a switch could interrupt (converges late).
duration: 105s
world: {voters: {count: 1}}
fleet: [{name: cart, count: 2}, {name: new, count: 8, late: true}]
releases:
  - {version: "1.0", size: 4KiB}
  - {version: "1", component: fleet-config, settings: [{name: MAP, value: hall2}]}
story:
  - {after: joined, ship: {version: fleet-config/1, waves: [100%], soak: 1s}}
  - {at: 80s, invite: {groups: new}}
expect: {active: ["1.0", fleet-config/1]}
