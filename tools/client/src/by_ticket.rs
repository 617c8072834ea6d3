//! A table by ticket. Tickets count up and end in about that order, so neighbours share a page of memory. A hash table
//! would scatter tens of thousands of events, and miss the cache at each look-up.

/// Values by ticket.
#[derive(Debug)]
pub(super) struct ByTicket<T> {
    /// By number, ascending. Only the last may be empty.
    pages: Vec<Page<T>>,
    len: usize,
}

#[derive(Debug)]
struct Page<T> {
    number: u64,
    len: usize,
    values: Box<[Option<T>]>,
}

impl<T> Default for ByTicket<T> {
    fn default() -> ByTicket<T> {
        ByTicket { pages: Vec::new(), len: 0 }
    }
}

impl<T> ByTicket<T> {
    pub(super) fn len(&self) -> usize {
        self.len
    }

    /// No ticket below this one has a value.
    pub(super) fn floor(&self) -> u64 {
        self.pages.first().map_or(u64::MAX, |page| page.number * PAGE)
    }

    #[inline]
    pub(super) fn get(&self, ticket: u64) -> Option<&T> {
        self.pages[self.page_of(ticket)?].values[(ticket % PAGE) as usize].as_ref()
    }

    #[inline]
    pub(super) fn get_mut(&mut self, ticket: u64) -> Option<&mut T> {
        let at = self.page_of(ticket)?;
        self.pages[at].values[(ticket % PAGE) as usize].as_mut()
    }

    /// Adds the value of a ticket that is higher than all before.
    pub(super) fn push(&mut self, ticket: u64, value: T) {
        let number = ticket / PAGE;
        if self.pages.last().is_none_or(|last| last.number != number) {
            let unused = self.pages.pop_if(|last| last.len == 0).map(|page| page.values);
            let values = unused.unwrap_or_else(|| (0..PAGE).map(|_| None).collect());
            self.pages.push(Page { number, len: 0, values });
        }
        let page = self.pages.last_mut().expect("it was just added");
        page.values[(ticket % PAGE) as usize] = Some(value);
        page.len += 1;
        self.len += 1;
    }

    pub(super) fn remove(&mut self, ticket: u64) -> Option<T> {
        let at = self.page_of(ticket)?;
        let value = self.pages[at].values[(ticket % PAGE) as usize].take()?;
        self.pages[at].len -= 1;
        self.len -= 1;
        if self.pages[at].len == 0 && at + 1 < self.pages.len() {
            self.pages.remove(at);
        }
        Some(value)
    }

    pub(super) fn values_mut(&mut self) -> impl Iterator<Item = &mut T> {
        self.pages.iter_mut().flat_map(|page| page.values.iter_mut().flatten())
    }

    #[inline]
    fn page_of(&self, ticket: u64) -> Option<usize> {
        let (number, last) = (ticket / PAGE, self.pages.last()?.number);
        // Gaps open among the oldest pages first, so counting from the last one is mostly right.
        let guess = (self.pages.len() - 1).saturating_sub(usize::try_from(last.checked_sub(number)?).ok()?);
        match self.pages[guess].number == number {
            true => Some(guess),
            false if number < self.pages[0].number => None,
            false => self.pages.binary_search_by_key(&number, |page| page.number).ok(),
        }
    }
}

const PAGE: u64 = 256;

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn it_holds_what_a_map_holds_and_one_old_ticket_keeps_one_page() {
        let (mut table, mut map, mut dice) = (ByTicket::default(), BTreeMap::new(), 1u64);
        for ticket in (1..40_000).filter(|ticket| ticket % 7 != 0 && ticket / 1000 != 9) {
            table.push(ticket, ticket);
            map.insert(ticket, ticket);
            for _ in 0..8 {
                dice = dice.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
                let other = (ticket + 9).saturating_sub((dice >> 33) % 3000).max(2);
                assert_eq!(table.get(other), map.get(&other));
                assert_eq!((table.remove(other), table.len()), (map.remove(&other), map.len()));
            }
        }
        map.split_off(&2).into_keys().for_each(|ticket| assert_eq!(table.remove(ticket), Some(ticket)));
        assert_eq!((table.get(1), table.pages.len(), table.floor()), (Some(&1), 2, 0));
    }
}
