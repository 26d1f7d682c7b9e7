name: pair-failed
about: One robot fails with a new release and another with new settings, another program's rollout makes neither try again, and the next release repairs both.
seed: 65
duration: 20m
fleet: [{name: cart, count: 3}, {name: tug, model: tug}, {name: lift, model: lift}]
releases:
  - {version: "1.0", size: 4KiB}
  - {version: "1.1", size: 4KiB, behaviour: fails-on tug, rejects: LIFT_HEIGHT}
  - {version: "1.2", size: 4KiB}
  - {version: "1.0", size: 4KiB, component: nav}
  - {version: "1.1", size: 4KiB, component: nav}
  - {version: "1", component: fleet-config, settings: [{name: MAP, value: hall2}, {name: LIFT_HEIGHT, value: "2", labels: {model: lift}}]}
story:
  - {after: joined, ship: {version: "1.1", first: cart-1, waves: [100%], soak: 2s}}
  - {after: done 1.1, ship: {version: fleet-config/1, first: cart-1, waves: [100%], soak: 2s, max_failures: 2, install_deadline: 30s}}
  - {after: done fleet-config/1, ship: {version: nav/1.1, first: cart-1, waves: [100%], soak: 2s}}
  - {after: done nav/1.1, ship: {version: "1.2", first: cart-1, waves: [100%], soak: 2s}}
expect: {active: ["1.2", nav/1.1, fleet-config/1]}
