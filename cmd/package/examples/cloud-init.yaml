#cloud-config
# At its first boot a robot installs Starling and joins. Put the package and an invite onto its card, as
# /boot/firmware/starling.deb and invite.json. The service keeps its own copy of the invite, and
# joins when the operator's node is reachable, also after a reboot.
runcmd:
  - dpkg --install /boot/firmware/starling.deb
  - starling join /boot/firmware/invite.json --service --adopt none && rm /boot/firmware/invite.json
