//! The rules for the repository itself: layers, links, and the wording of the manual.

mod layers;
mod pages;
mod wording;
