name: two-components
about: Navigation and maps are released independently, one after the other.
seed: 47
duration: 18m
fleet: [{name: cart, count: 8}]
releases:
  - {version: "1.0", component: nav}
  - {version: "7", component: maps, size: 2MiB}
  - {version: "1.1", component: nav, shared: 50%}
  - {version: "8", component: maps, size: 2MiB, shared: 90%}
story:
  - {after: joined, ship: {version: nav/1.1, install_deadline: 5m, waves: [50%, 100%]}}
  - {after: done nav/1.1, ship: {version: maps/8, install_deadline: 5m, waves: [50%, 100%]}}
faults:
  - {when: fetching maps/8, pick: random 2 of phase=fetching, crash: {restart: 5s}}
expect: {active: [nav/1.1, maps/8], converge_within: 17m}
