#!/bin/sh
# Debian's Chromium without what no page can see. For each profile it would load two pages of its own for the address bar,
# and keep a spare process. It heeds only the last list of this kind, so ours is added to that of Playwright.
unseen=WebUIOmniboxPopup,WebUIOmniboxAimPopup,SpareRendererForSitePerProcess
for word; do
  shift
  case $word in --disable-features=*) word=$word,$unseen ;; esac
  set -- "$@" "$word"
done
exec /usr/bin/chromium "$@"
