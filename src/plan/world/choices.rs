//! Enumerates small cases: a check makes choices, and runs once for each way to make them.

/// The choices of one run.
#[derive(Default)]
pub struct Choices {
    /// For each choice so far: the option taken, and how many there are.
    path: Vec<(usize, usize)>,
    made: usize,
}

/// Later choices may depend on earlier ones.
pub fn for_all(mut check: impl FnMut(&mut Choices)) {
    let mut choices = Choices::default();
    loop {
        check(&mut choices);
        let Some(open) = choices.path.iter().rposition(|(taken, all)| taken + 1 < *all) else {
            return;
        };
        choices.path.truncate(open + 1);
        choices.path[open].0 += 1;
        choices.made = 0;
    }
}

impl Choices {
    /// # Panics
    /// There are no options.
    pub fn one<T>(&mut self, options: impl IntoIterator<Item = T>) -> T {
        let mut options = Vec::from_iter(options);
        if self.made == self.path.len() {
            self.path.push((0, options.len()));
        }
        self.made += 1;
        options.swap_remove(self.path[self.made - 1].0)
    }

    pub fn flag(&mut self) -> bool {
        self.one([false, true])
    }

    pub fn subset<T>(&mut self, all: impl IntoIterator<Item = T>) -> Vec<T> {
        all.into_iter().filter(|_| self.flag()).collect()
    }

    pub fn list<T: Clone>(&mut self, length: usize, options: &[T]) -> Vec<T> {
        (0..length).map(|_| self.one(options).clone()).collect()
    }

    /// A group for each of so many things. Groups are numbered as they appear, so no grouping comes twice.
    pub fn grouping(&mut self, things: usize) -> Vec<u8> {
        let mut groups: Vec<u8> = Vec::new();
        for _ in 0..things {
            let unused = groups.iter().max().map_or(0, |it| it + 1);
            groups.push(self.one(0..=unused));
        }
        groups
    }
}

/// Every value that `make` can return.
pub fn all<T>(mut make: impl FnMut(&mut Choices) -> T) -> Vec<T> {
    let mut values = Vec::new();
    for_all(|choose| values.push(make(choose)));
    values
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_case_comes_once() {
        assert_eq!(all(|it| it.subset([1, 2])), [vec![], vec![2], vec![1], vec![1, 2]]);
        assert_eq!(all(|it| it.flag().then(|| it.one([5, 6]))), [None, Some(5), Some(6)]);
        assert_eq!(all(|it| it.grouping(5)).len(), 52, "the fifth Bell number");
    }
}
